package daemons

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// Docker is what is known about the dockerd of this host, apart from its daemon.json.
type Docker struct {
	Installed string // the version of the program; "" if it is not on PATH
	Args      Args   // of the running daemon, or else of its systemd unit

	// The fields below are empty unless the daemon responds.
	Version      string
	ClassicStore bool     // its images are not in containerd's store, so it reads no hosts.toml
	Mirrors      []string // of docker.io
	Insecure     []string // registries and networks, apart from loopback
}

// AskDocker returns what the installed programs and the running daemon tell.
func AskDocker(ctx context.Context) (d Docker) {
	_, _ = fmt.Sscanf(output(ctx, "dockerd", "--version"), "Docker version %s", &d.Installed)
	if d.Args = slices.Concat(Running("dockerd")...); len(d.Args) == 0 && os.Geteuid() == 0 {
		d.Args = strings.Fields(output(ctx, "systemctl", "show", "--property=ExecStart", "docker"))
	}
	d.readInfo(output(ctx, "docker", "info", "--format", "{{json .}}"))
	return d
}

// readInfo takes in the output of docker info.
func (d *Docker) readInfo(text string) {
	var info struct {
		ServerVersion  string
		DriverStatus   [][2]string
		RegistryConfig struct {
			Mirrors               []string
			InsecureRegistryCIDRs []netip.Prefix
			IndexConfigs          map[string]struct{ Secure bool }
		}
	}
	if json.Unmarshal([]byte(text), &info) != nil || info.ServerVersion == "" {
		return
	}
	d.Version, d.Mirrors = info.ServerVersion, info.RegistryConfig.Mirrors
	d.ClassicStore = !slices.Contains(info.DriverStatus, [2]string{"driver-type", "io.containerd.snapshotter.v1"})
	for _, network := range info.RegistryConfig.InsecureRegistryCIDRs {
		if !network.Addr().IsLoopback() {
			d.Insecure = append(d.Insecure, network.String())
		}
	}
	for name, registry := range info.RegistryConfig.IndexConfigs {
		if !registry.Secure {
			d.Insecure = append(d.Insecure, name)
		}
	}
	slices.Sort(d.Insecure)
}

// KnowsReferrers reports whether docker accepts the capability "referrers" in hosts.toml, both now
// and after a restart. Older versions would ignore the whole file.
func (d Docker) KnowsReferrers() bool {
	isOld := func(version string) bool { return version != "" && !asksForReferrers(version) }
	return d.Installed+d.Version != "" && !isOld(d.Installed) && !isOld(d.Version)
}

// NeedsAttestations reports whether the running daemon fails a pull if it cannot get the image's
// attestations and their referrers.
func (d Docker) NeedsAttestations() bool { return asksForReferrers(d.Version) && !d.ClassicStore }

// asksForReferrers reports whether a version is 29.1 or later.
func asksForReferrers(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major > 29 || major == 29 && minor >= 1)
}

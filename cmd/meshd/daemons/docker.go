package daemons

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

// Docker is what is known about the dockerd of this host, apart from its daemon.json.
type Docker struct {
	Installed string // the version of the program; "" if it is not on PATH
	Args      Args   // of the running daemon, or else of its systemd unit
	// EnvProxy is the proxy in its environment. Flags and daemon.json take precedence.
	EnvProxy clientsetup.Proxy
	Network  Network // of this user's rootless docker

	// The fields below are empty unless the daemon responds.
	Version      string
	ClassicStore bool              // its images are not in containerd's store, so it reads no hosts.toml
	Mirrors      []string          // of docker.io
	Insecure     []string          // registries and networks, apart from loopback
	Proxy        clientsetup.Proxy // in use now, without passwords
	Host         string            // on which it runs
	Rootless     bool
	DataDir      string
}

// AskDocker returns what the installed programs and the running daemon tell.
func AskDocker(ctx context.Context) (d Docker) {
	_, _ = fmt.Sscanf(Output(ctx, "dockerd", "--version"), "Docker version %s", &d.Installed)
	if d.Args = slices.Concat(Running("dockerd")...); len(d.Args) == 0 && os.Geteuid() == 0 {
		d.Args = strings.Fields(Output(ctx, "systemctl", "show", "--property=ExecStart", "docker"))
	}
	d.EnvProxy = ProxyOf(ctx, "dockerd", "docker")
	d.Network = rootlessNetwork()
	d.readInfo(Output(ctx, "docker", "info", "--format", "{{json .}}"))
	return d
}

// readInfo takes in the output of docker info.
func (d *Docker) readInfo(text string) {
	var info struct {
		ServerVersion, Name, DockerRootDir string
		HTTPProxy, HTTPSProxy, NoProxy     string
		SecurityOptions                    []string
		DriverStatus                       [][2]string
		RegistryConfig                     struct {
			Mirrors               []string
			InsecureRegistryCIDRs []netip.Prefix
			IndexConfigs          map[string]struct{ Secure bool }
		}
	}
	if json.Unmarshal([]byte(text), &info) != nil || info.ServerVersion == "" {
		return
	}
	d.Version, d.Mirrors = info.ServerVersion, info.RegistryConfig.Mirrors
	d.Host = info.Name
	d.DataDir = info.DockerRootDir
	d.Rootless = slices.Contains(info.SecurityOptions, "name=rootless")
	d.Proxy = clientsetup.Proxy{HTTP: info.HTTPProxy, HTTPS: info.HTTPSProxy, NoProxy: info.NoProxy}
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
func (d Docker) KnowsReferrers() bool { return d.staysAtLeast(referrersSince) }

// KnowsProxies reports whether docker accepts "proxies" in daemon.json. Older versions would not
// start.
func (d Docker) KnowsProxies() bool { return d.staysAtLeast(proxiesSince) }

// ReadsHostsFiles reports whether the running daemon is known to take its mirrors from hosts.toml.
func (d Docker) ReadsHostsFiles() bool {
	return d.Version != "" && !d.ClassicStore && d.staysAtLeast(hostsFilesSince)
}

// PredatesHostNetwork reports whether the installed docker is so old that it has a network of its
// own when it runs rootless.
func (d Docker) PredatesHostNetwork() bool {
	return d.Installed != "" && !isAtLeast(d.Installed, hostNetworkSince)
}

// HasBuilt reports whether the running daemon has ever built an image. BuildKit adds the table
// _records to its history at the first build. Unlike the build cache, that survives a prune.
func (d Docker) HasBuilt() bool {
	if d.DataDir == "" {
		return false
	}
	files, _ := filepath.Glob(filepath.Join(d.DataDir, "buildkit", "history*.db"))
	return slices.ContainsFunc(files, func(file string) bool {
		history, _ := os.ReadFile(file)
		return bytes.Contains(history, []byte("_records"))
	})
}

// BuildsWithBuildKit reports whether BuildKit is the default builder.
func (d Docker) BuildsWithBuildKit() bool { return isAtLeast(d.Version, buildKitSince) }

// NeedsAttestations reports whether the running daemon fails a pull if it cannot get the image's
// attestations and their referrers.
func (d Docker) NeedsAttestations() bool {
	return isAtLeast(d.Version, referrersSince) && !d.ClassicStore
}

// release is a major and a minor version.
type release [2]int

var (
	buildKitSince    = release{23, 0}
	proxiesSince     = release{23, 0}
	hostsFilesSince  = release{29, 0}
	referrersSince   = release{29, 1}
	hostNetworkSince = release{29, 5}
)

// staysAtLeast reports whether docker is known to have at least this version, now and after a
// restart.
func (d Docker) staysAtLeast(least release) bool {
	isOld := func(version string) bool { return version != "" && !isAtLeast(version, least) }
	return d.Installed+d.Version != "" && !isOld(d.Installed) && !isOld(d.Version)
}

func isAtLeast(version string, least release) bool {
	var r release
	_, err := fmt.Sscanf(version, "%d.%d", &r[0], &r[1])
	return err == nil && slices.Compare(r[:], least[:]) >= 0
}

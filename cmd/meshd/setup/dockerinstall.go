package setup

import (
	"context"
	"encoding/json"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/textfile"
)

// dockerInstall says where an installation of docker keeps its configuration.
type dockerInstall struct {
	daemon string // daemon.json
	certs  string // the directory that has a folder for each registry
	reload string // the command that makes docker read daemon.json again
	// restart is needed after an undo: a reload does not drop a setting that was removed.
	restart string

	rootless, snap bool
}

// dockerInstalls returns the installations on the host that user uid can set up. For root these are
// Debian's or Docker's package and the snap, for other users their own rootless docker.
func dockerInstalls(h host, uid int) []dockerInstall {
	if config, err := os.UserConfigDir(); err == nil && uid != 0 && h.root == "/" {
		dir := filepath.Join(config, "docker")
		const restart = "systemctl --user restart docker"
		return []dockerInstall{{daemon: filepath.Join(dir, "daemon.json"), certs: filepath.Join(dir, "certs.d"), reload: restart, restart: restart, rootless: true}}
	}
	const snap = "/var/snap/docker/current"
	system := dockerInstall{
		daemon: h.path("/etc/docker/daemon.json"), certs: h.path(dockerCertsDir),
		reload: "systemctl reload docker", restart: "systemctl restart docker",
	}
	if !exists(h.path(snap)) {
		return []dockerInstall{system}
	}
	installs := []dockerInstall{{
		daemon: h.path(snap + "/config/daemon.json"), certs: h.path(snap + dockerCertsDir),
		reload: "snap restart docker", restart: "snap restart docker", snap: true,
	}}
	if exists(h.path("/etc/docker")) {
		installs = append(installs, system)
	}
	return installs
}

// installOf returns the installation that the running daemon belongs to, or else the first.
func installOf(installs []dockerInstall, daemon daemons.Docker) dockerInstall {
	if daemon.DataDir != "" && !strings.HasPrefix(daemon.DataDir, "/var/snap/") {
		return installs[len(installs)-1]
	}
	return installs[0]
}

// dockerSettings are docker's own settings for registries.
type dockerSettings struct {
	hostmirrors.Daemon
	Proxies json.RawMessage // of daemon.json
	// elsewhere names the flag that gives dockerd its mirrors, or is "" if daemon.json does.
	// dockerd does not start if both a flag and the file name mirrors.
	elsewhere string
	otherFile bool // dockerd does not read daemon.json
}

// settings returns what daemon.json, the flags and the running daemon say together.
func (d dockerInstall) settings(files plannedFiles, daemon daemons.Docker) (s dockerSettings) {
	data, _ := files.read(d.daemon) // the edit reports errors
	text, _ := textfile.Decode(data)
	_ = json.Unmarshal(text, &s)
	s.Insecure = slices.Concat(s.Insecure, daemon.Insecure, daemon.Args.Values("--insecure-registry"))
	if files := daemon.Args.Values("--config-file"); len(files) > 0 && !hasPath(files, d.daemon) {
		s.otherFile = true
		s.elsewhere, s.Mirrors = "--config-file "+files[0], daemon.Mirrors
	}
	if flags := daemon.Args.Values("--registry-mirror"); len(flags) > 0 {
		s.elsewhere, s.Mirrors = "--registry-mirror", flags
	}
	return s
}

func (s dockerSettings) proxy() (p clientsetup.Proxy) {
	_ = json.Unmarshal(s.Proxies, &p) // docker reports an invalid value
	return p
}

// insecure returns the entries of insecure-registries, apart from networks on loopback.
func (s dockerSettings) insecure() (registries []string, networks []netip.Prefix) {
	for _, entry := range s.Insecure {
		network, err := netip.ParsePrefix(entry)
		name, _ := splitRegistry(entry)
		switch {
		case err == nil && !network.Addr().IsLoopback():
			networks = append(networks, network)
		case err != nil && isRegistryName(name):
			registries = append(registries, name)
		}
	}
	return sortedSet(registries), networks
}

// isInsecure reports whether insecure-registries has a registry's name, or one of its addresses.
func (s dockerSettings) isInsecure(registry string) bool {
	registries, networks := s.insecure()
	if registry == oci.DockerHub {
		return false // whatever the setting says
	}
	if len(networks) == 0 || slices.Contains(registries, registry) {
		return slices.Contains(registries, registry)
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", hostOf(registry))
	return slices.ContainsFunc(addrs, func(a netip.Addr) bool {
		return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(a.Unmap()) })
	})
}

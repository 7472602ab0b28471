package setup

import (
	"io"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/safetext"
)

// With containerd's image store, the default since version 29, docker reads hosts.toml. But for each
// registry that gets a mirror from such a file, it ignores its own registry-mirrors and
// insecure-registries. _default/hosts.toml applies to all registries that have no folder.

// placeholderFile marks a folder that setup has made only to keep _default from applying.
const placeholderFile = "meshd-setup.txt"

// hostsParts returns the parts for docker's certs.d. at is meshd's position in daemon.json.
// listed means that dockerd's own mirrors have meshd after this setup.
func (d dockerSetup) hostsParts(old, r record, at position, listed bool, notes io.Writer) (parts []part) {
	all := hostsPart(d.host, filepath.Join(d.install.certs, defaultFolder, hostsFile))
	why := d.whyNoDefault()
	if why != "" && !at.last {
		safetext.Fprintf(notes, "note: setup writes no %s, because docker would ignore %s\n", all.path, why)
	}
	all.unwanted = at.last || why != "" // a hosts.toml would come before the mirrors of daemon.json

	exempt := d.exemptFromDefault()
	for _, registry := range sortedSet(registriesIn(d.install.certs), d.named.list(), exempt, []string{oci.DockerHub}) {
		hosts := d.hostsOf(d.install.certs, registry)
		hosts.forBuilds = true
		hosts.insecure = slices.Contains(r.Insecure, registry)
		if slices.Contains(old.Proxied, registry) {
			hosts.certificates = certificateLines(hosts.dir, caName)
		}
		setting := "insecure-registries"
		if registry == oci.DockerHub {
			setting = mirrorsKey
			hosts.mirrors = d.otherMirrors()
		}
		wanted := !slices.Contains(r.Proxied, registry) && d.wantsHosts(hosts, listed)
		placeholder := blockPart(filepath.Join(hosts.dir, placeholderFile), []string{"# With this folder, docker uses its " + setting + " instead of _default."})
		placeholder.unwanted = wanted || all.unwanted || !slices.Contains(exempt, registry)
		parts = append(append(parts, placeholder), hosts.parts(d.host, wanted)...)
	}
	parts = append(parts, all)
	return append(parts, d.nerdctlLinks(d.install.certs, parts)...)
}

// hostsFilesSuffice reports whether a hosts.toml is enough to send pulls from docker.io to meshd.
// Setup then leaves daemon.json to the tools that own it. That does not work if daemon.json has
// mirrors: docker would ignore them, and a copy of them would miss later changes.
func (d dockerSetup) hostsFilesSuffice(r record) bool {
	if !d.daemon.ReadsHostsFiles() || len(d.mirrors()) > 0 || slices.Contains(r.Proxied, oci.DockerHub) {
		return false
	}
	hub := d.hostsOf(d.install.certs, oci.DockerHub)
	return d.wantsHosts(hub, false) || !isUsersFolder(hub.dir) && d.whyNoDefault() == ""
}

func (d dockerSetup) otherMirrors() []hostmirrors.Mirror {
	return slices.DeleteFunc(d.mirrors(), d.isMeshd)
}

// exemptFromDefault returns the registries that need a folder from setup to keep docker's own
// settings for them in force.
func (d dockerSetup) exemptFromDefault() []string {
	if namesOtherHosts(d.host, filepath.Join(d.install.certs, defaultFolder, hostsFile)) {
		return nil // docker ignores these settings already
	}
	registries, _ := d.settings.insecure()
	if len(d.otherMirrors()) > 0 {
		registries = append(registries, oci.DockerHub)
	}
	return slices.DeleteFunc(registries, func(name string) bool { return isUsersFolder(d.ownFolder(d.install.certs, name)) })
}

// whyNoDefault names the setting that meshd in _default would switch off, "" if there is none.
func (d dockerSetup) whyNoDefault() string {
	if _, networks := d.settings.insecure(); len(networks) > 0 {
		return "the network " + networks[0].String() + " in insecure-registries"
	}
	// A folder for the registry would keep docker's setting in force, but hide the user's _default.
	if exempt := d.exemptFromDefault(); len(exempt) > 0 && d.usersOwnDefault() {
		return "its own settings for " + exempt[0]
	}
	return ""
}

func (d dockerSetup) usersOwnDefault() bool {
	return isUsersFolder(filepath.Join(d.install.certs, defaultFolder))
}

// wantsHosts reports whether a registry gets meshd in a hosts.toml of its own. listed means
// that dockerd's own mirrors have meshd.
func (d dockerSetup) wantsHosts(r registryHosts, listed bool) bool {
	if r.registry != oci.DockerHub {
		return r.isWanted(d.host) || r.hasOnlyCAs(d.host) && !d.settings.isInsecure(r.registry)
	}
	if r.login != "" || isUsersFolder(r.dir) && r.isWanted(d.host) {
		return true
	}
	if listed || d.usersOwnDefault() || isUsersFolder(r.dir) {
		return false
	}
	return slices.Contains(d.exemptFromDefault(), oci.DockerHub) || d.whyNoDefault() != ""
}

// namesOtherHosts reports whether a hosts.toml has mirrors apart from meshd.
func namesOtherHosts(h host, path string) bool {
	text, _ := readTOML(path) // the edit reports errors
	return slices.ContainsFunc(listInHosts(path, text).mirrors, func(m hostmirrors.Mirror) bool { return !m.Server && !h.isMeshd(m) })
}

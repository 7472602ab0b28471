package setup

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/textfile"
)

// docker adds the mirror to each installation of docker: to daemon.json for images of docker.io,
// and to hosts.toml for all registries (dockerhosts.go).
func docker(h host, daemon daemons.Docker, notes io.Writer) (parts []part) {
	h.referrers = daemon.KnowsReferrers()
	if daemon.Installed != "" && daemon.Version == "" {
		fmt.Fprintln(notes, "note: docker does not respond. If dockerd has flags for mirrors or insecure registries, run setup again while it runs")
	}
	for _, d := range dockerInstalls(h, os.Geteuid()) {
		s := d.settings(daemon)
		at := positionInDaemon(h, d.daemon)
		p := part{
			path: d.daemon, reload: d.reload, reloadAfterUndo: d.restart, unmarked: true, note: at.note,
			add:    orUTF16(d.daemon, func(old []byte) ([]byte, error) { return addMirror(d.daemon, old, h.url(), at.last) }),
			remove: orUTF16(d.daemon, func(old []byte) ([]byte, error) { return removeMirror(d.daemon, old, h.url()) }),
		}
		if s.elsewhere != "" {
			p.unwanted, at = true, position{}
			if !slices.ContainsFunc(s.mirrors(d), h.isMeshd) {
				fmt.Fprintf(notes, "note: dockerd has %s, so setup leaves %s alone. Make %s the first mirror where dockerd gets its mirrors from\n", s.elsewhere, d.daemon, h.url())
			}
		}
		parts = append(append(parts, p), dockerHostsParts(h, d, s, at, notes)...)
	}
	return parts
}

// dockerSettings are the settings of a docker that a hosts.toml would switch off.
type dockerSettings struct {
	hostmirrors.Daemon
	// elsewhere names the flag that gives dockerd its mirrors, or is "" if daemon.json does.
	// dockerd does not start if both a flag and the file name mirrors.
	elsewhere string
}

// settings returns what daemon.json, the flags and the running daemon say together.
func (d dockerInstall) settings(daemon daemons.Docker) (s dockerSettings) {
	data, _ := readFile(d.daemon) // the edit reports errors
	text, _ := textfile.Decode(data)
	_ = json.Unmarshal(text, &s.Daemon)
	s.Insecure = slices.Concat(s.Insecure, daemon.Insecure, daemon.Args.Values("--insecure-registry"))
	if files := daemon.Args.Values("--config-file"); len(files) > 0 && !hasPath(files, d.daemon) {
		s.elsewhere, s.Mirrors = "--config-file "+files[0], daemon.Mirrors
	}
	if flags := daemon.Args.Values("--registry-mirror"); len(flags) > 0 {
		s.elsewhere, s.Mirrors = "--registry-mirror", flags
	}
	return s
}

func (s dockerSettings) mirrors(d dockerInstall) []hostmirrors.Mirror {
	return s.List(filepath.Dir(d.certs))
}

// positionInDaemon returns where meshd belongs in a daemon.json. setup does not move it there, because
// it cannot tell its own entry from the user's.
func positionInDaemon(h host, path string) position {
	data, _ := readFile(path) // the edit reports errors
	text, _ := textfile.Decode(data)
	list := listInDaemon(path, text)
	at := h.positionIn(list)
	switch i := slices.IndexFunc(list.mirrors, func(m hostmirrors.Mirror) bool { return m.URL == h.url() }); {
	case i == 0 && at.last:
		return position{note: "meshd is first in " + path + ", but does not read through all mirrors there: run setup with --undo and then again to see why"}
	case i > 0 && !at.last:
		at.note = "other mirrors are before meshd in " + path + ": to put it first, run setup with --undo and then again"
	}
	return at
}

// dockerInstall says where an installation of docker keeps its configuration.
type dockerInstall struct {
	daemon string // daemon.json
	certs  string // the directory that has a folder for each registry
	reload string // the command that makes docker read daemon.json again
	// restart is needed after an undo: a reload does not drop a setting that was removed.
	restart string
}

// dockerInstalls returns the installations on the host that user uid can set up. For root these are
// Debian's or Docker's package and the snap, for other users their own rootless docker.
func dockerInstalls(h host, uid int) []dockerInstall {
	if config, err := os.UserConfigDir(); err == nil && uid != 0 && h.root == "/" {
		dir := filepath.Join(config, "docker")
		const restart = "systemctl --user restart docker"
		return []dockerInstall{{filepath.Join(dir, "daemon.json"), filepath.Join(dir, "certs.d"), restart, restart}}
	}
	const snap = "/var/snap/docker/current"
	system := dockerInstall{h.path("/etc/docker/daemon.json"), h.path(dockerCertsDir), "systemctl reload docker", "systemctl restart docker"}
	if !exists(h.path(snap)) {
		return []dockerInstall{system}
	}
	installs := []dockerInstall{{h.path(snap + "/config/daemon.json"), h.path(snap + dockerCertsDir), "snap restart docker", "snap restart docker"}}
	if exists(h.path("/etc/docker")) {
		installs = append(installs, system)
	}
	return installs
}

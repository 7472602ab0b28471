package setup

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/oci"
)

// With containerd's image store, the default since version 29, docker reads hosts.toml. But for each
// registry that gets a mirror from such a file, it ignores its own registry-mirrors and
// insecure-registries. _default/hosts.toml applies to all registries that have no folder.

// placeholderFile marks a folder that setup has made only to keep _default from applying.
const placeholderFile = "meshd-setup.txt"

// dockerHostsParts returns the parts for docker's certs.d. at is meshd's position in daemon.json.
func dockerHostsParts(h host, d dockerInstall, s dockerSettings, at position, notes io.Writer) []part {
	defaultDir, hubDir := filepath.Join(d.certs, defaultFolder), filepath.Join(d.certs, oci.DockerHub)
	mirrors := s.mirrors(d)
	others := slices.DeleteFunc(slices.Clone(mirrors), h.isMeshd)
	all := hostsPart(h, filepath.Join(defaultDir, hostsFile))
	placeholder := blockPart(filepath.Join(hubDir, placeholderFile), []string{"# With this folder, docker uses its registry-mirrors instead of _default."})
	hub := hubPart(h, filepath.Join(hubDir, hostsFile), others)

	// Docker keeps using its mirrors only if docker.io has a folder. Setup makes none if the user has
	// settings in _default, because these would no longer apply to docker.io.
	needsFolder := len(others) > 0 && !isUsersFolder(hubDir) && !namesOtherHosts(h, all.path)
	switch {
	case at.last: // a hosts.toml would come before the mirrors of daemon.json
		all.unwanted = true
	case len(s.Insecure) > 0:
		all.unwanted = true
		fmt.Fprintf(notes, "note: docker ignores insecure-registries such as %s if it has a hosts.toml, so only images of docker.io go through meshd\n", s.Insecure[0])
	case needsFolder && isUsersFolder(defaultDir):
		all.unwanted = true
		fmt.Fprintf(notes, "note: docker would ignore its %s if %s named meshd, so only images of docker.io go through meshd\n", mirrorsKey, all.path)
	default:
		warnOverrides(h, []string{d.certs}, notes)
	}
	listsMeshd := s.elsewhere == "" || len(others) < len(mirrors)
	placeholder.unwanted = !needsFolder || !listsMeshd || all.unwanted
	hub.unwanted = !needsFolder || listsMeshd || isUsersFolder(defaultDir)
	return []part{placeholder, hub, all}
}

// hubPart returns a hosts.toml for Docker Hub with meshd and the mirrors that dockerd has.
func hubPart(h host, path string, mirrors []hostmirrors.Mirror) part {
	var others []string
	for _, m := range mirrors {
		others = append(others, hostLines(m.URL, h.capabilities())...)
		if address, ok := strings.CutPrefix(m.URL, "https:"); ok && m.Insecure {
			others = append(others, "  skip_verify = true")
			if plain := "http:" + address; !slices.ContainsFunc(mirrors, func(m hostmirrors.Mirror) bool { return m.URL == plain }) {
				others = append(others, hostLines(plain, h.capabilities())...) // docker tries that next
			}
		}
	}
	at, own := h.positionIn(listInHosts(path, block("", others, ""))), hostLines(h.url(), h.capabilities())
	lines := slices.Concat(own, others)
	if at.last {
		lines = slices.Concat(others, own)
	}
	p := blockPart(path, lines)
	p.note = at.note + ". Only containerd's image store uses that file. Run setup again when the mirrors of dockerd change"
	return p
}

// blockPart returns the part for a file that consists of setup's block.
func blockPart(path string, lines []string) part {
	return part{path: path, noBackup: true, remove: removeBlock, add: func([]byte) ([]byte, error) { return block("", lines, ""), nil }}
}

// namesOtherHosts reports whether a hosts.toml has mirrors apart from meshd.
func namesOtherHosts(h host, path string) bool {
	text, _ := readTOML(path) // the edit reports errors
	return slices.ContainsFunc(listInHosts(path, text).mirrors, func(m hostmirrors.Mirror) bool { return !m.Server && !h.isMeshd(m) })
}

// DockerLacksReferrers reports whether docker pulls from a registry by a hosts.toml that setup has
// written for a version which did not know referrers.
func DockerLacksReferrers(registry string) bool {
	certs := dockerInstalls(host{root: "/"}, os.Geteuid())[0].certs
	if !exists(filepath.Join(certs, registry)) {
		registry = defaultFolder
	}
	text, _ := readTOML(filepath.Join(certs, registry, hostsFile))
	rest, found := cutBlock(text)
	capability := []byte(`"referrers"`)
	return found && bytes.Count(text, capability) == bytes.Count(rest, capability)
}

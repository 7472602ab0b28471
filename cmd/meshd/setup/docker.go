package setup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/tailscale/hujson"

	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/textfile"
)

// Keys of daemon.json.
const (
	mirrorsKey  = "registry-mirrors"
	insecureKey = "insecure-registries"
)

// docker adds the mirror to each installation of docker: to daemon.json for images of docker.io,
// and to the hosts.toml for all registries, which docker reads if it keeps its images in
// containerd's store. New installations do so since version 29.
func docker(h host, notes io.Writer) ([]part, error) {
	var parts []part
	for _, d := range dockerInstalls(h, os.Geteuid()) {
		at := positionInDaemon(h, d.daemon)
		parts = append(parts, part{
			path: d.daemon, reload: d.reload, unmarked: true, note: at.note,
			add:    orUTF16(d.daemon, func(old []byte) ([]byte, error) { return addMirror(d.daemon, old, h.url(), at.last) }),
			remove: orUTF16(d.daemon, func(old []byte) ([]byte, error) { return removeMirror(d.daemon, old, h.url()) }),
		})
		hosts := hostsPart(h, filepath.Join(d.certs, "_default", "hosts.toml"))
		insecure, err := hasInsecure(d.daemon)
		if err != nil {
			return nil, err
		}
		switch {
		case at.last: // a hosts.toml would come before the mirrors of daemon.json
			hosts.add, hosts.note = removeBlock, ""
		case insecure:
			fmt.Fprintf(notes, "note: docker ignores %s in %s for registries that have a hosts.toml, so only images of docker.io go through meshd\n",
				insecureKey, d.daemon)
			hosts.add, hosts.note = removeBlock, ""
		default:
			warnOverrides(h, []string{d.certs}, notes)
		}
		parts = append(parts, hosts)
	}
	return parts, nil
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
}

// dockerInstalls returns the installations on the host that user uid can set up. For root these are
// Debian's or Docker's package and the snap, for other users their own rootless docker.
func dockerInstalls(h host, uid int) []dockerInstall {
	if config, err := os.UserConfigDir(); err == nil && uid != 0 && h.root == "/" {
		dir := filepath.Join(config, "docker")
		return []dockerInstall{{filepath.Join(dir, "daemon.json"), filepath.Join(dir, "certs.d"), "systemctl --user restart docker"}}
	}
	const snap = "/var/snap/docker/current"
	system := dockerInstall{h.path("/etc/docker/daemon.json"), h.path(dockerCertsDir), "systemctl reload docker"}
	if !exists(h.path(snap)) {
		return []dockerInstall{system}
	}
	installs := []dockerInstall{{h.path(snap + "/config/daemon.json"), h.path(snap + dockerCertsDir), "snap restart docker"}}
	if exists(h.path("/etc/docker")) {
		installs = append(installs, system)
	}
	return installs
}

// hasInsecure reports whether daemon.json names registries that are reached without TLS.
func hasInsecure(path string) (bool, error) {
	data, err := readFile(path)
	if err != nil {
		return false, err
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return false, nil // addMirror says what is wrong
	}
	var config map[string]any
	_ = json.Unmarshal(text, &config)
	list, _ := config[insecureKey].([]any)
	return len(list) > 0, nil
}

// addMirror returns the content of daemon.json with url as the first or the last mirror. All other
// bytes stay as they are.
func addMirror(path string, old []byte, url string, last bool) ([]byte, error) {
	if len(bytes.TrimSpace(old)) == 0 {
		return fmt.Appendf(nil, "{\n  %q: [%q]\n}\n", mirrorsKey, url), nil
	}
	v, root, err := parseJSON(path, old)
	if err != nil {
		return nil, err
	}
	i := member(root)
	if i < 0 {
		name := hujson.Value{Value: hujson.String(mirrorsKey)}
		if n := len(root.Members); n > 0 {
			name.BeforeExtra = root.Members[n-1].Name.BeforeExtra
		}
		root.Members = append(root.Members, hujson.ObjectMember{Name: name, Value: hujson.Value{
			BeforeExtra: hujson.Extra(" "),
			Value:       &hujson.Array{Elements: []hujson.Value{{Value: hujson.String(url)}}},
		}})
		return v.Pack(), nil
	}
	list, err := mirrors(path, root, i)
	if err != nil {
		return nil, err
	}
	if indexOf(list, url) >= 0 {
		return old, nil
	}
	if last {
		list.Elements = append(list.Elements, hujson.Value{BeforeExtra: hujson.Extra(" "), Value: hujson.String(url)})
		return v.Pack(), nil
	}
	first := hujson.Value{Value: hujson.String(url)}
	if len(list.Elements) > 0 {
		first.BeforeExtra = list.Elements[0].BeforeExtra
		if len(first.BeforeExtra) == 0 {
			list.Elements[0].BeforeExtra = hujson.Extra(" ")
		}
	}
	list.Elements = slices.Insert(list.Elements, 0, first)
	return v.Pack(), nil
}

// removeMirror removes url from the list of mirrors, and the list itself if url was the only
// mirror.
func removeMirror(path string, old []byte, url string) ([]byte, error) {
	if len(bytes.TrimSpace(old)) == 0 {
		return old, nil
	}
	v, root, err := parseJSON(path, old)
	if err != nil {
		return nil, err
	}
	i := member(root)
	if i < 0 {
		return old, nil
	}
	list, err := mirrors(path, root, i)
	if err != nil {
		return nil, err
	}
	n := indexOf(list, url)
	switch {
	case n < 0:
		return old, nil
	case len(list.Elements) > 1:
		if n == 0 {
			list.Elements[1].BeforeExtra = list.Elements[0].BeforeExtra
		}
		list.Elements = slices.Delete(list.Elements, n, n+1)
	case member(&hujson.Object{Members: root.Members[:i]}) >= 0: // docker would use that list instead
		list.Elements = nil
	default:
		root.Members = slices.Delete(root.Members, i, i+1)
	}
	if len(root.Members) == 0 {
		return nil, nil
	}
	return v.Pack(), nil
}

// parseJSON parses daemon.json. It accepts only what docker accepts, but the result preserves
// white space.
func parseJSON(path string, data []byte) (hujson.Value, *hujson.Object, error) {
	if err := json.Unmarshal(data, &map[string]any{}); err != nil {
		line := 1
		var syntax *json.SyntaxError
		if errors.As(err, &syntax) {
			line += bytes.Count(data[:syntax.Offset], []byte("\n"))
		}
		return hujson.Value{}, nil, fmt.Errorf("%s:%d: %w: %w", path, line, err, errUnchanged)
	}
	v, err := hujson.Parse(data)
	if err != nil {
		return v, nil, fmt.Errorf("%s: %w: %w", path, err, errUnchanged)
	}
	root, ok := v.Value.(*hujson.Object)
	if !ok {
		return v, nil, fmt.Errorf("%s: not an object: %w", path, errUnchanged)
	}
	return v, root, nil
}

// member returns the index of the list of mirrors in the object, -1 if there is none. If there are
// several, docker uses the last one.
func member(root *hujson.Object) int {
	for i, m := range slices.Backward(root.Members) {
		if name, ok := m.Name.Value.(hujson.Literal); ok && name.String() == mirrorsKey {
			return i
		}
	}
	return -1
}

// mirrors returns the list of mirrors, which is member i. docker takes null for an empty list.
func mirrors(path string, root *hujson.Object, i int) (*hujson.Array, error) {
	if l, ok := root.Members[i].Value.Value.(hujson.Literal); ok && l.Kind() == 'n' {
		root.Members[i].Value.Value = &hujson.Array{}
	}
	list, ok := root.Members[i].Value.Value.(*hujson.Array)
	if !ok {
		return nil, fmt.Errorf("%s: %s is not a list: %w", path, mirrorsKey, errUnchanged)
	}
	return list, nil
}

// indexOf returns the index of url in a list of mirrors, or -1. A slash at the end makes no
// difference.
func indexOf(list *hujson.Array, url string) int {
	return slices.IndexFunc(list.Elements, func(v hujson.Value) bool {
		l, ok := v.Value.(hujson.Literal)
		return ok && l.Kind() == '"' && (l.String() == url || l.String() == url+"/")
	})
}

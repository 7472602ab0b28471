package setup

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/hostmirrors"
)

// A client may have mirrors already. meshd comes first only if the node reads through all of them.
// Otherwise it comes last, so that pulls take the same way as before.

// mirrorList is the list of mirrors in a client's file.
type mirrorList struct {
	file    string
	source  string // what --mirrors-from has to name, below the host's root
	mirrors []hostmirrors.Mirror
}

func listInHosts(file string, text []byte) mirrorList {
	dir := filepath.Dir(file)
	return mirrorList{file, filepath.Dir(dir), hostmirrors.ParseHosts(dir, text)}
}

func listInDaemon(file string, text []byte) mirrorList {
	return mirrorList{file, file, hostmirrors.ParseDaemon(filepath.Dir(file), text)}
}

// position says where meshd belongs in a list of mirrors.
type position struct {
	last bool
	note string // for the user; "" if there are no other mirrors
	err  error  // it belongs nowhere
}

func (h host) isMeshd(m hostmirrors.Mirror) bool {
	_, port, _ := net.SplitHostPort(h.addr) // host checks it
	return m.HasPort(port)
}

func (h host) positionIn(l mirrorList) (p position) {
	var urls []string
	for _, m := range l.mirrors {
		if h.isMeshd(m) {
			continue
		}
		urls = append(urls, m.URL)
		switch why := h.obstacle(l, m); {
		case why == "":
		case m.Server:
			p.err = fmt.Errorf("%s: meshd would pull past the server %s: %s: %w", l.file, m.URL, why, errUnchanged)
		default:
			p.last, p.note = true, fmt.Sprintf("%s stays before meshd in %s, so its images do not go through the mesh: %s", m.URL, l.file, why)
		}
	}
	if !p.last && len(urls) > 0 {
		p.note = fmt.Sprintf("meshd reads through %s, as %s says, without a login. Seeds need the same setup", strings.Join(urls, ", then "), l.file)
	}
	return p
}

// obstacle says why the node would not read through a mirror, and what to do. It is "" if the node would.
func (h host) obstacle(l mirrorList, m hostmirrors.Mirror) string {
	if m.CA != "" && !exists(h.path(m.CA)) && !(strings.HasPrefix(m.CA, h.path("/")) && exists(m.CA)) {
		m.Obstacle = cmp.Or(m.Obstacle, "meshd does not find "+m.CA)
	}
	info, err := os.Stat(l.file)
	switch {
	case m.Obstacle != "":
		return m.Obstacle + ". If `meshd run --registry REGISTRY=" + m.URL + "` and its options can reach it, set that and put meshd first by hand"
	case !slices.ContainsFunc(h.mirrorsFrom, func(p string) bool { return h.path(p) == l.source }):
		path, _ := filepath.Rel(h.root, l.source)
		return "give both `meshd run` and `meshd setup` --mirrors-from /" + path
	case h.root == "/" && os.Geteuid() == 0 && err == nil && info.Mode().Perm()&0o004 == 0:
		return "the user meshd may not read that file. Allow it (chmod o+r), and run setup again"
	}
	return ""
}

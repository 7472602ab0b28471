package setup

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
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
	isItself := func(m hostmirrors.Mirror) bool { return isRegistry(m, registryOfFolder(filepath.Base(dir))) }
	return mirrorList{file, filepath.Dir(dir), slices.DeleteFunc(hostmirrors.ParseHosts(dir, text), isItself)}
}

// isRegistry reports whether an entry of a list is no mirror, but the registry itself.
func isRegistry(m hostmirrors.Mirror, registry string) bool {
	name, path := splitRegistry(m.URL)
	return sameRegistry(name, registry) && (path == "" || path == "v2")
}

// apiHost returns the host that clients connect to for a registry.
func apiHost(registry string) string {
	if registry == oci.DockerHub {
		return "registry-1.docker.io"
	}
	return registry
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

func (h host) isMeshd(m hostmirrors.Mirror) bool { return m.HasPort(h.port()) }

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
			p.err = fmt.Errorf("%s: meshd would bypass the server %s: %s: %w", l.file, m.URL, why, errUnchanged)
		default:
			p.last, p.note = true, fmt.Sprintf("%s stays before meshd in %s, so its images do not go through the mesh: %s", m.URL, l.file, why)
		}
	}
	if !p.last && len(urls) > 0 {
		p.note = fmt.Sprintf("meshd reads through %s, as %s says, without a login. Seeds need the same setup", strings.Join(urls, ", then "), l.file)
		if last := l.mirrors[len(l.mirrors)-1]; last.Server && last.Default {
			p.note += ". If that server is Docker Hub or a registry in the node's settings, it gets only its own pulls"
		}
	}
	return p
}

// obstacle says why the node would not read through a mirror, and what to do. It is "" if the node would.
func (h host) obstacle(l mirrorList, m hostmirrors.Mirror) string {
	if m.CA != "" && !exists(h.path(m.CA)) && !(strings.HasPrefix(m.CA, h.path("/")) && exists(m.CA)) {
		m.Obstacle = cmp.Or(m.Obstacle, "meshd does not find "+m.CA)
	}
	switch {
	case m.Obstacle != "":
		return m.Obstacle + ". If `meshd run --registry REGISTRY=" + m.URL + "` and its options can reach it, set that and put meshd first by hand"
	case !slices.ContainsFunc(h.mirrorsFrom, func(p string) bool { return h.path(p) == l.source }):
		path, _ := filepath.Rel(h.root, l.source)
		return "give both `meshd run` and `meshd setup` --mirrors-from /" + path
	case h.root == "/" && os.Geteuid() == 0:
		if public := filepath.Join(filepath.Dir(l.file), hostmirrors.PublicCopy); exists(public) {
			l.file = public
		}
		return cmp.Or(closedToService(l.file, filepath.Dir(l.source)), closedToService(m.CA, filepath.Dir(m.CA)))
	}
	return ""
}

// closedToService says why a user without rights of its own cannot read a file, and what to do. It
// checks the folders from that of the file up to top. It is "" if the user can, or there is no file.
func closedToService(file, top string) string {
	for path, need := file, fs.FileMode(0o004); file != ""; path, need = filepath.Dir(path), 0o001 {
		info, err := os.Stat(path)
		switch {
		case err != nil || info.Mode().Perm()&need != 0:
		case info.IsDir():
			return "the user meshd may not enter " + path + ". Allow it (chmod o+x), and run setup again"
		default:
			return "the user meshd may not read " + path + ". Allow it (chmod o+r), and run setup again"
		}
		if path == top || path == filepath.Dir(path) {
			break
		}
	}
	return ""
}

package setup

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// hostsInUse is the hosts.toml that a client reads for a registry.
type hostsInUse struct {
	dir, file string // "" if no folder applies
	text      []byte
	list      []hostmirrors.Mirror
	// hiddenLogin means that the file has a login, and that this user may read only the copy
	// without it.
	hiddenLogin bool
}

func (h host) hostsInUse(dirs []string, registry string) hostsInUse {
	u := hostsInUse{dir: h.folderInUse(dirs, registry)}
	if u.dir == "" {
		return u
	}
	u.file = filepath.Join(u.dir, hostsFile)
	text, err := h.files.read(u.file)
	if err != nil {
		text, _ = h.files.read(filepath.Join(u.dir, hostmirrors.PublicCopy))
		u.hiddenLogin = text != nil
	}
	u.text = text
	u.list = hostmirrors.ParseHosts(u.dir, text)
	return u
}

func (u hostsInUse) hasMirrors() bool  { return len(u.list) > 0 && !u.list[0].Server }
func (u hostsInUse) isOwnFolder() bool { return u.dir != "" && filepath.Base(u.dir) != defaultFolder }

// hasLogin reports whether the file gives a login to meshd.
func (u hostsInUse) hasLogin(h host) bool {
	i := slices.IndexFunc(u.list, h.isMeshd)
	return u.hiddenLogin || i >= 0 && loginFor(u.text, u.list[i]) != ""
}

// follow adds the faults of this file to a route. plain is the command of the plain setup, and
// named is the command for this registry.
func (u hostsInUse) follow(h host, r Route, plain, named string) Route {
	r.certs = u.dir
	switch i := slices.IndexFunc(u.list, h.isMeshd); {
	case i < 0 && u.isOwnFolder() && u.text != nil:
		return r.bypass(u.file+" overrides _default", named)
	case i < 0 && u.isOwnFolder():
		return r.bypass(u.dir+" overrides _default", named)
	case i < 0:
		return r.bypass("no hosts.toml names meshd", plain)
	case i > 0:
		return r.behind(u.list[0], u.file, plain)
	case !u.list[0].Content:
		r.shadowed = true // its layers come from the next host
		return r.bypassWithAdvice("meshd lacks the capability pull in "+u.file, "add that capability")
	}
	r.login = loginFor(u.text, u.list[0])
	if isSealed(r.login) {
		r.keepsLogin = "the login in " + u.file + " was encrypted for another node"
	}
	r.LacksReferrers = !u.list[0].Referrers
	if h.files == nil && u.hasOldCopy() {
		r.outdated = true
		return r.faulty("the node reads a copy of "+u.file+" from before its last change", plain)
	}
	if h.files == nil && hasOldCertificates(u.dir, u.text) {
		r.outdated = true
		return r.faulty("the certificates in "+u.dir+" have changed since setup, and its hosts.toml still has the old ones", plain)
	}
	return r
}

// hasOldCopy reports whether the user's part of the file differs from that of the copy for the
// node.
func (u hostsInUse) hasOldCopy() bool {
	public, _ := readTOML(filepath.Join(u.dir, hostmirrors.PublicCopy))
	theirs, _ := cutBlock(public)
	ours, _ := cutBlock(hideSecrets(u.text))
	return public != nil && !bytes.Equal(theirs, ours)
}

// behind returns the route of a client that asks another mirror before meshd.
func (r Route) behind(first hostmirrors.Mirror, file, plain string) Route {
	r.shadowed = true
	return r.bypassWithAdvice(first.URL+" comes before meshd in "+file, "`"+plain+" --dry-run` says what keeps meshd from reading through that mirror")
}

// withFolder prefixes a setup command with one that copies _default, if the registry's new folder
// would hide the user's settings in _default.
func (u hostsInUse) withFolder(registry, command string) string {
	if u.dir != "" && !u.isOwnFolder() && hasUsersSettings(u.dir) {
		return copyFolderCommand(u.dir, registry) + " && " + command
	}
	return command
}

package setup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// A registry with a folder of its own in certs.d does not use _default. It needs meshd in its own
// hosts.toml, which can also give meshd a login.

// registryHosts is what setup wants in the hosts.toml of one registry.
type registryHosts struct {
	registry     string
	dir          string
	certificates []string             // see certificateLines
	login        string               // an Authorization header for meshd, or ""
	forBuilds    bool                 // docker's BuildKit reads the file too
	insecure     bool                 // the registry is one of docker's insecure-registries
	mirrors      []hostmirrors.Mirror // of dockerd, which ignores them unless the file repeats them
}

// hostsOf returns what a registry's hosts.toml in certs should have. The file keeps its login
// unless --credentials gives a new one.
func (h host) hostsOf(certs, registry string) registryHosts {
	r := registryHosts{registry: registry, dir: h.ownFolder(certs, registry), login: h.named[registry]}
	r.certificates = certificatesFor(r.dir)
	if r.login == "" && !h.dropped.has(registry) {
		text, _ := readTOML(r.file()) // the edit reports errors
		r.login = loginInBlock(text)
	}
	return r
}

func (r registryHosts) file() string { return filepath.Join(r.dir, hostsFile) }

// isWanted reports whether the user has named the registry, now or in an earlier setup.
func (r registryHosts) isWanted(h host) bool {
	return h.named.has(r.registry) || hasBlock(r.file()) && !h.dropped.has(r.registry)
}

// isOperators reports whether the file needs the operator's --registry: without that flag, setup
// would not have added meshd to it.
func (r registryHosts) isOperators() bool {
	return r.login != "" || hasUsersText(r.file()) || hasClientCertificate(r.dir)
}

// hasOnlyCAs reports whether the folder only names the registry's CAs. Then its owner has not
// chosen a route for pulls. A folder with a client certificate does not count, and needs
// --registry, because the node does not use that certificate.
func (r registryHosts) hasOnlyCAs(h host) bool {
	if hasUsersText(filepath.Join(certificateFolder(r.dir), hostsFile)) {
		return false
	}
	nodeFindsThem := slices.Contains(h.paths(h.mirrorsFrom), filepath.Dir(r.dir))
	if !nodeFindsThem || len(r.certificates) != 1 {
		return false
	}
	forProxy := exists(filepath.Join(certificateFolder(r.dir), caName))
	return strings.HasPrefix(r.certificates[0], "ca ") && !forProxy
}

// parts returns the parts that write the file, or that remove it if wanted is false.
func (r registryHosts) parts(h host, wanted bool) []part {
	text, _ := readTOML(r.file())
	users, written := cutBlock(text)
	at := h.positionIn(listInHosts(r.file(), slices.Concat(users, block("", r.mirrorLines(h), ""))))
	public := filePart(filepath.Join(r.dir, hostmirrors.PublicCopy), nil)
	hosts := part{path: r.file(), note: at.note, remove: removeBlock, unwanted: !wanted, noBackup: written}
	hosts.add = func(old []byte) ([]byte, error) { return r.add(h, old, at) }
	if r.login == "" && !exists(public.path) {
		if !wanted && !written {
			return nil
		}
		return []part{hosts}
	}

	// The copy is for the node and for other users. It also keeps the mode that the file had
	// before.
	public.unwanted = !wanted || r.login == ""
	public.access = accessOf(public.path, hosts.path)
	public.add = func([]byte) ([]byte, error) {
		anonymous := r
		anonymous.login = ""
		text, _ := anonymous.add(h, users, at) // the part for the file itself reports errors
		return hideSecrets(text), nil
	}
	hosts.access, hosts.accessAfterUndo = public.access, public.access
	if r.login != "" {
		hosts.access = onlyFor(os.Geteuid())
	}
	return []part{public, hosts}
}

// add returns the file with meshd in it.
func (r registryHosts) add(h host, old []byte, at position) ([]byte, error) {
	users, _ := cutBlock(old)
	if err := r.check(h, users, at); err != nil {
		return nil, err
	}
	own := hostLines(h.url(), h.capabilities())
	if r.login != "" {
		own = append(own, fmt.Sprintf("  header = { Authorization = %q }", r.login))
	}
	if !at.last {
		own = append(r.tokenHostLines(h, users), own...)
	}
	switch {
	case len(users) > 0:
		return h.addHost(r.file(), old, own, at.last)
	case at.last:
		return block("", slices.Concat(r.serverLines(), r.mirrorLines(h), own), ""), nil
	}
	return block("", slices.Concat(r.serverLines(), own, r.mirrorLines(h)), ""), nil
}

// check returns an error if the change would break pulls, or give the login to somebody else. users
// is what the user has written in the file.
func (r registryHosts) check(h host, users []byte, at position) error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("%s: %s: %w", r.file(), fmt.Sprintf(format, args...), errUnchanged)
	}
	list := hostmirrors.ParseHosts(r.dir, users)
	switch {
	case at.err != nil:
		return at.err
	case isOwnLink(r.dir):
		return refuse("its folder is only a link for nerdctl. First run: rm %[1]s && cp -aL %[2]s %[1]s", shellWord(r.dir), shellWord(target(r.dir)))
	case r.insecure && len(users) > 0 && !allowsInsecure(list, r.registry):
		return refuse("with a mirror in it, docker ignores insecure-registries. First add %s", strings.Join(r.insecureLines(), " and "))
	case r.login == "":
		return nil
	case !h.isLoopback() && !isSealed(r.login):
		return refuse("its login may go only to a loopback address, not to %s", h.addr)
	case at.last:
		return refuse("a login would not reach meshd. %s", at.note)
	case slices.ContainsFunc(list, h.isMeshd):
		return refuse("somebody has added meshd by hand. Remove that table first")
	}
	if other := r.sharedWith(); other != "" {
		return refuse("%s is the same file, so another registry would get the login. Replace the link by a copy", other)
	}
	return nil
}

// sharedWith returns another registry's hosts.toml if a symbolic link makes it the same file as
// this one. Otherwise it returns "".
func (r registryHosts) sharedWith() string {
	resolve := func(dir string) string { return target(filepath.Join(target(dir), hostsFile)) }
	certs := filepath.Dir(r.dir)
	folders, _ := os.ReadDir(certs)
	for _, f := range folders {
		dir := filepath.Join(certs, f.Name())
		if !sameRegistry(registryOfFolder(f.Name()), r.registry) && resolve(dir) == resolve(r.dir) {
			return filepath.Join(dir, hostsFile)
		}
	}
	return ""
}

// serverLines returns the settings with which the client reaches the registry itself, as it did
// without the file.
func (r registryHosts) serverLines() []string {
	if r.insecure {
		return slices.Concat(r.certificates, r.insecureLines())
	}
	return r.certificates
}

// insecureLines make the client try TLS without a check, and then plain HTTP.
func (r registryHosts) insecureLines() []string {
	return []string{fmt.Sprintf("server = %q", "http://"+r.registry), "skip_verify = true"}
}

// mirrorLines returns the tables of dockerd's own mirrors.
func (r registryHosts) mirrorLines(h host) (lines []string) {
	for _, m := range r.mirrors {
		lines = append(lines, hostLines(m.URL, h.capabilities())...)
		address, hasTLS := strings.CutPrefix(m.URL, "https:")
		if !hasTLS {
			continue
		}
		lines = append(lines, r.certificates...)
		if !m.Insecure {
			continue
		}
		lines = append(lines, "  skip_verify = true")
		plain := "http:" + address // docker tries that next
		if !slices.ContainsFunc(r.mirrors, func(m hostmirrors.Mirror) bool { return m.URL == plain }) {
			lines = append(lines, hostLines(plain, h.capabilities())...)
		}
	}
	return lines
}

// allowsInsecure reports whether a list reaches the registry itself without a valid certificate.
func allowsInsecure(list []hostmirrors.Mirror, registry string) bool {
	return slices.ContainsFunc(list, func(m hostmirrors.Mirror) bool {
		return isRegistry(m, registry) && (m.Insecure || strings.HasPrefix(m.URL, "http:"))
	})
}

// loginInBlock returns the login that setup has written into a hosts.toml, or "".
func loginInBlock(text []byte) string {
	_, written, _ := bytes.Cut(text, []byte(blockBegin))
	written, _, _ = bytes.Cut(written, []byte(blockEnd))
	for _, m := range hostmirrors.ParseHosts("", written) {
		if login := loginFor(written, m); login != "" {
			return login
		}
	}
	return ""
}

// loginFor returns the Authorization header that a hosts.toml gives to a mirror, or "".
func loginFor(text []byte, m hostmirrors.Mirror) string {
	doc, _ := decodeTOML("", text)
	headers, _ := lookup(doc, "host", m.Key, "header").(map[string]any)
	for name, value := range headers {
		if list, ok := value.([]any); ok && len(list) > 0 {
			value = list[0]
		}
		if login, ok := value.(string); ok && strings.EqualFold(name, "Authorization") {
			return login
		}
	}
	return ""
}

package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/mirroraddr"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// moveCommand is `meshd setup move`. It changes only the port and the names of certificates, and only
// in what setup has written. So it needs none of the flags of earlier setups, and sets up no further
// client.
type moveCommand struct {
	MirrorAddr string `placeholder:"HOST:PORT" help:"Address to move to: 127.0.0.1:16 or 127.0.0.1:65001 (default: the first, unless the running node lacks that port)."`
	CertsDir   string `placeholder:"DIR" help:"A further directory that you have given to setup as --certs-dir."`
	SetupDir   string `env:"MESHD_SETUP_DIR" placeholder:"DIR" help:"The node's --setup-dir setting, if you have changed it."`
	DataDir    string `env:"MESHD_DATA_DIR" default:"${data_dir}" placeholder:"DIR" help:"Data directory of the node."`
	DryRun     bool   `help:"Show the changes without making them."`
	Root       string `default:"/" placeholder:"DIR" help:"Directory to treat as the host's root."`
}

// Run moves the system's clients if this is root, and this user's own.
func (m *moveCommand) Run(ctx context.Context, std cli.Streams) error {
	c := common{MirrorAddr: m.MirrorAddr, SetupDir: m.SetupDir, DryRun: m.DryRun, Root: m.Root}
	c.DataDir = m.DataDir
	h, err := c.findHost(ctx)
	if err != nil {
		return err
	}
	if h.addr != mirroraddr.Privileged && h.addr != mirroraddr.Plain {
		return cli.Usagef("--mirror-addr: want %s or %s. For another address, run the setup of each client again", mirroraddr.Privileged, mirroraddr.Plain)
	}
	if h.isRootless() {
		fmt.Fprintln(std.Out, "note: without sudo, this moves only your own rootless clients")
	}
	// A file that cannot be read or parsed must not keep the others at the old port.
	edits, unreadable := c.edits(h.moveParts(m.CertsDir))
	edits = slices.DeleteFunc(edits, func(e edit) bool { return e.new == nil || !e.changes() })
	if err := c.checkPermission(std, edits); err != nil {
		return err
	}
	if !m.DryRun && slices.ContainsFunc(edits, isForPodman) {
		h.copyLogins(std.Out)
	}
	for _, e := range edits {
		if err := c.makeEdit(std, e); err != nil {
			return err
		}
	}
	updated, err := c.updateCertificates(std, h.hostsFiles(m.CertsDir))
	c.printNextStep(std, append(edits, updated...), nil)
	return errors.Join(unreadable, err)
}

func isForPodman(e edit) bool {
	return filepath.Base(filepath.Dir(e.path)) == filepath.Base(registriesDir)
}

// CheckPort returns a warning if `meshd setup move` would change a file.
func (r Runtimes) CheckPort() []doctor.Check {
	if r.admin == nil || r.host.otherAddr() == "" {
		return nil
	}
	for _, p := range r.host.moveParts("") {
		if e, err := p.edit(false); err != nil || !e.changes() {
			continue
		}
		why := "where any user of this host can listen while meshd is stopped"
		if r.host.addr == mirroraddr.Plain {
			why = "where the node does not listen"
		}
		found := fmt.Sprintf("%s names %s, %s", p.path, r.host.otherAddr(), why)
		return []doctor.Check{{Level: doctor.Warn, What: "port", Found: found, Do: "meshd setup move"}}
	}
	return nil
}

// moveParts returns a part for each file in which setup may have named the node. certsDir is a
// further directory like certs.d, or "".
func (h host) moveParts(certsDir string) (parts []part) {
	addBlock := func(path, reload string) {
		isListed := slices.ContainsFunc(parts, func(p part) bool { return target(p.path) == target(path) })
		if hasBlock(path) && !isListed {
			parts = append(parts, part{path: path, reload: reload, add: h.moveBlock})
		}
	}
	for _, install := range dockerInstalls(h, os.Geteuid()) {
		parts = append(parts, h.moveDaemonParts(install)...)
	}
	if !h.isRootless() {
		reload := ""
		if exists(h.path(crioSocket)) {
			reload = "systemctl reload crio"
		}
		addBlock(h.path(dropInFile), restartWithDropIn)
		addBlock(h.path(signaturesOwn), "")
		addBlock(h.ownRegistriesFile(registriesOwn), reload)
		addBlock(h.ownRegistriesFile(registriesOverride), reload)
	}
	addBlock(h.forUser().ownRegistriesFile(registriesOwn), "")
	addBlock(h.forUser().ownRegistriesFile(registriesOverride), "")
	for _, file := range h.hostsFiles(certsDir) {
		addBlock(file, "")
	}
	return parts
}

// hostsFiles returns each hosts.toml that has setup's block, and its copy without the login.
// certsDir is a further directory like certs.d, or "".
func (h host) hostsFiles(certsDir string) (files []string) {
	var dirs []string
	if certsDir != "" {
		dirs = append(dirs, h.path(certsDir))
	}
	for _, install := range dockerInstalls(h, os.Geteuid()) {
		dirs = append(dirs, install.certs)
	}
	if !h.isRootless() {
		dirs = append(dirs, h.containerdDirs()...)
	}
	for _, certs := range dirs {
		folders, _ := os.ReadDir(certs) // most hosts lack some
		for _, folder := range folders {
			isListed := func(file string) bool { return hasPath(files, file) }
			files = append(files, slices.DeleteFunc(hostsFilesIn(filepath.Join(certs, folder.Name())), isListed)...)
		}
	}
	return files
}

// hostsFilesIn is like hostsFiles for the folder of one registry.
func hostsFilesIn(dir string) []string {
	files := []string{filepath.Join(dir, hostsFile), filepath.Join(dir, hostmirrors.PublicCopy)}
	return slices.DeleteFunc(files, func(file string) bool { return !hasBlock(file) })
}

// containerdDirs returns the directories in which containerd may have a hosts.toml.
func (h host) containerdDirs() []string {
	dirs := []string{defaultCertsDir}
	running := defaultContainerdConfig
	if h.root == "/" {
		running = configInUse(daemons.Running("containerd"), running)
	}
	for _, file := range sortedSet([]string{defaultContainerdConfig, running}) {
		dirs = append(dirs, filepath.SplitList(h.containerdInForce(file).configPath())...)
	}
	return h.paths(dirs)
}

// moveDaemonParts returns the part for the mirror and the proxy in daemon.json, if it names the
// other port.
func (h host) moveDaemonParts(install dockerInstall) []part {
	path := install.daemon
	text := daemonText(path)
	if bytes.Equal(withPort(text, h.port()), text) {
		return nil
	}
	p := part{path: path, reload: install.reload, noBackup: true}
	old, _ := install.readRecord(h) // without a record, the proxy is not from setup
	d := dockerSetup{host: h, install: install, settings: install.settings(h.files, daemons.Docker{})}
	proxies := withPort(d.settings.Proxies, h.port())
	movesProxy := d.wroteProxies(old) && !bytes.Equal(proxies, d.settings.Proxies)
	if movesProxy {
		p.reload = install.restart
	}
	p.add = orUTF16(path, func(text []byte) (_ []byte, err error) {
		if movesProxy {
			text, err = setMember(path, text, proxiesKey, string(proxies))
		}
		if err == nil && install.rootless {
			text, err = h.forRootless(daemons.OwnNetwork).moveMirror(path, text)
		}
		if err != nil {
			return nil, err
		}
		return h.moveMirror(path, text)
	})
	return []part{p}
}

// hasOtherPort reports whether a daemon.json names the node as a mirror by its other port.
func (h host) hasOtherPort(path string, text []byte) bool {
	isOther := func(m hostmirrors.Mirror) bool { return slices.Contains(h.urls()[1:], m.URL) }
	return slices.ContainsFunc(listInDaemon(path, text).mirrors, isOther)
}

// moveMirror changes the node's port among the mirrors of a daemon.json. Only a backup shows that
// the entry is from setup. Without one, the user has written it, and it stays.
func (h host) moveMirror(path string, text []byte) ([]byte, error) {
	if !exists(path+backupSuffix) || !h.hasOtherPort(path, text) {
		return text, nil
	}
	return replaceMirror(path, text, "http://"+h.otherAddr(), h.url())
}

// moveBlock changes the node's port in setup's block.
func (h host) moveBlock(text []byte) ([]byte, error) {
	return changeBlock(text, func(written []byte) []byte { return withPort(written, h.port()) }), nil
}

// defaultAddress matches both default addresses, also as a rootless docker reaches them.
var defaultAddress = regexp.MustCompile(`\b(127\.0\.0\.1|` + regexp.QuoteMeta(hostLoopback) + `):(` +
	mirroraddr.PlainPort + `|` + mirroraddr.PrivilegedPort + `)\b`)

// withPort returns a text in which all default addresses have this port.
func withPort(text []byte, port string) []byte {
	return defaultAddress.ReplaceAll(text, []byte("${1}:"+port))
}

func equalButForPort(a, b []byte) bool {
	return bytes.Equal(withPort(a, mirroraddr.PlainPort), withPort(b, mirroraddr.PlainPort))
}

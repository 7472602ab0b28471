package setup

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/sudo"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/node/config"
)

// caName is the name of the certificate's file in the directories of docker and the system.
const caName = "meshd.crt"

// systemDataDir is the default of --data-dir for root.
const systemDataDir = "/var/lib/meshd"

// updateTimeout is how long the program that updates the system's certificate store may run.
const updateTimeout = 2 * time.Minute

// CACommand is `meshd ca`.
type CACommand struct {
	Show    caShow    `cmd:"" default:"withargs" help:"Print the CA certificate of the node's proxy to stdout, and its path to stderr. Plain 'meshd ca' does the same."`
	Install caInstall `cmd:"" help:"Make clients on this host trust the CA of the node's proxy."`
}

type caDir struct {
	DataDir string `env:"MESHD_DATA_DIR" default:"${data_dir}" placeholder:"DIR" help:"Data directory of the node (default /var/lib/meshd for root, else ~/.local/share/meshd)."`
}

// certificate returns the certificate of the node's authority and its path.
func (d caDir) certificate() (path string, data []byte, err error) {
	path = filepath.Join(d.DataDir, config.CAFile)
	data, err = readFile(path)
	switch {
	case err != nil:
		return path, nil, withSudoAdvice(err)
	case data == nil && os.Geteuid() != 0 && exists(systemDataDir):
		return path, nil, needsRootError{fmt.Errorf("%s does not exist, and the system's node has its CA in %s", path, systemDataDir)}
	case data == nil:
		return path, nil, fmt.Errorf("%s does not exist: meshd run creates it when it first starts (is --data-dir right?)", path)
	case !isCA(data):
		return path, nil, fmt.Errorf("%s is not the certificate of a meshd proxy", path)
	}
	return path, data, nil
}

// isCA reports whether data is the certificate of a meshd authority, of any node.
func isCA(data []byte) bool {
	block, _ := pem.Decode(data)
	if block == nil {
		return false
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	return err == nil && cert.IsCA && strings.HasPrefix(cert.Subject.CommonName, proxy.CAName)
}

type caShow struct{ caDir }

// Run prints the certificate.
func (c *caShow) Run(std cli.Streams) error {
	path, data, err := c.certificate()
	if err != nil {
		return err
	}
	fmt.Fprintln(std.Err, path)
	_, err = safetext.Exact(std.Out).Write(data)
	return err
}

type caInstall struct {
	caDir
	Docker []string `placeholder:"HOST[:PORT]" sep:"none" help:"Make docker trust the CA for this registry. May be repeated."`
	System bool     `help:"Add the CA to the system's trust store. docker needs this to pull from Docker Hub through the proxy."`
	Undo   bool     `help:"Remove the certificate."`
	Root   string   `default:"/" placeholder:"DIR" help:"Directory to treat as the host's root, to prepare a disk image or chroot. Unless it is /, meshd only changes files and runs no other program."`
}

// Run installs or removes the certificate.
func (c *caInstall) Run(ctx context.Context, std cli.Streams) error {
	if len(c.Docker) == 0 && !c.System {
		return cli.Usagef("want --docker HOST or --system")
	}
	var data []byte
	if !c.Undo {
		var err error
		if _, data, err = c.certificate(); err != nil {
			return err
		}
	}
	for _, host := range c.Docker {
		if host == "docker.io" {
			return cli.Usagef("for Docker Hub, docker reads only the system's certificate store: use --system")
		}
		if host == "" || strings.ContainsAny(host, "/\\") || strings.HasPrefix(host, ".") {
			return cli.Usagef("--docker %q: want HOST or HOST:PORT of a registry", host)
		}
		dir := filepath.Join(c.Root, dockerCertsDir, host)
		if _, err := c.putFile(std, filepath.Join(dir, caName), data); err != nil {
			return err
		}
		if _, err := new(common).updateCertificates(std, hostsFilesIn(dir)); err != nil {
			return err
		}
	}
	if c.System {
		return c.system(ctx, std, data)
	}
	return nil
}

// putFile writes data to the file, or removes the file if --undo is set. It reports whether that
// changed anything.
func (c *caInstall) putFile(std cli.Streams, path string, data []byte) (bool, error) {
	old, err := readFile(path)
	switch {
	case err != nil:
		return false, withSudoAdvice(err)
	case bytes.Equal(old, data):
		safetext.Fprintf(std.Out, "%s: nothing to do\n", path)
		return false, nil
	case old != nil && !isCA(old):
		return false, fmt.Errorf("%s is not a certificate of meshd: the file is not changed", path)
	case !cli.MayWriteIn(filepath.Dir(target(path))):
		return false, needsRoot(path)
	case c.Undo:
		safetext.Fprintf(std.Out, "%s: removed\n", path)
		return true, errors.Join(removeFile(path), removeEmpty(filepath.Dir(path)))
	}
	safetext.Fprintf(std.Out, "%s: written\n", path)
	return true, writeFile(path, data, nil)
}

// removeEmpty removes docker's directory for a registry, certs.d/HOST, if it is empty. It leaves
// other directories alone.
func removeEmpty(dir string) error {
	if filepath.Base(filepath.Dir(dir)) != "certs.d" {
		return nil
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		return err
	}
	return os.Remove(dir)
}

// stores are the directories for additional certificates on different systems, with the commands
// to run after adding and removing one.
var stores = []struct {
	dir          string
	update, undo []string
}{
	{"usr/local/share/ca-certificates", []string{"update-ca-certificates"}, []string{"update-ca-certificates", "--fresh"}}, // Debian, Ubuntu, Alpine
	{"etc/pki/ca-trust/source/anchors", []string{"update-ca-trust", "extract"}, []string{"update-ca-trust", "extract"}},    // Fedora, RHEL
	{"etc/ca-certificates/trust-source/anchors", []string{"trust", "extract-compat"}, []string{"trust", "extract-compat"}}, // Arch
	{"etc/pki/trust/anchors", []string{"update-ca-certificates"}, []string{"update-ca-certificates"}},                      // SUSE
}

func (c *caInstall) system(ctx context.Context, std cli.Streams, data []byte) error {
	for _, s := range stores {
		dir := filepath.Join(c.Root, s.dir)
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			continue
		}
		changed, err := c.putFile(std, filepath.Join(dir, caName), data)
		if err != nil || !changed {
			return err
		}
		update := s.update
		if c.Undo {
			update = s.undo
		}
		if c.Root != "/" {
			safetext.Fprintf(std.Out, "then run there: %s\n", strings.Join(update, " "))
			return nil
		}
		return c.update(ctx, std, update)
	}
	return errors.New("no certificate store of Debian, Fedora, Arch or SUSE found: add the output of `meshd ca` to that of this system by hand")
}

func (c *caInstall) update(ctx context.Context, std cli.Streams, program []string) error {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	if out, err := sudo.Command(ctx, program[0], program[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%w", strings.Join(program, " "), err, safetext.Block(out))
	}
	fmt.Fprintln(std.Out, "Restart docker, containerd and CRI-O: they read the system's certificates when they start.")
	return nil
}

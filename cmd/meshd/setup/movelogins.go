package setup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/tailscale/hujson"

	"github.com/meshd-project/meshd/internal/safetext"
)

// podman, CRI-O and Apptainer look for a mirror's login under the mirror's address. So before that
// address changes, setup copies the logins of all users. The originals stay, for image names that
// have the old address.

// loginFile is a file with logins. Its user may control everything below dir, so root follows no
// link out of dir.
type loginFile struct{ dir, name string }

// realName resolves the links in the file's name, if they stay below dir.
func (f loginFile) realName() string {
	name, err := filepath.Rel(target(f.dir), target(filepath.Join(f.dir, f.name)))
	if err != nil || !filepath.IsLocal(name) {
		return f.name
	}
	return name
}

var (
	loginsInHome   = []string{".config/containers/auth.json", dockerConfig, ".apptainer/docker-config.json"}
	globalAuthFile = regexp.MustCompile(`(?m)^\s*global_auth_file\s*=\s*["']([^"']+)`)
)

// podmanNamesAddress reports whether setup has given podman the node's address already.
func (h host) podmanNamesAddress() bool {
	return slices.ContainsFunc([]string{registriesOwn, registriesOverride}, func(name string) bool {
		text, _ := readTOML(h.ownRegistriesFile(name)) // the edit reports errors
		return bytes.Contains(text, []byte(`"`+h.addr+"/"))
	})
}

// copyLogins copies the logins for the node's other address to its current one, and says what it
// has done. A file that cannot be changed does not stop the setup.
func (h host) copyLogins(w io.Writer) {
	if h.otherAddr() == "" {
		return
	}
	for _, f := range h.loginFiles() {
		copied, err := h.copyLoginsIn(f)
		path := filepath.Join(f.dir, f.name)
		if copied {
			safetext.Fprintf(w, "copied the logins for %s to %s in %s\n", h.otherAddr(), h.addr, path)
		}
		if err != nil {
			safetext.Fprintf(w, "note: cannot copy the logins for %s in %s: %v. Its user has to log in at %s\n", h.otherAddr(), path, err, h.addr)
		}
	}
}

// loginFiles returns this user's files, and for the system's setup also those of all other users
// and of CRI-O. Most of them do not exist.
func (h host) loginFiles() (files []loginFile) {
	home, _ := os.UserHomeDir()
	homes, paths := []string{h.path(home)}, h.podmanAuthFiles()
	if !h.isRootless() && h.userDir == "" {
		homes = append(homes, h.homes()...)
		paths = slices.Concat(paths, h.paths([]string{kubeletLogins}), h.crioLoginFiles())
		for _, dir := range h.glob("/run/user/*") {
			files = append(files, loginFile{dir, "containers/auth.json"})
		}
		for _, dir := range h.glob("/run/containers/[0-9]*") {
			files = append(files, loginFile{dir, "auth.json"})
		}
	}
	for _, dir := range sortedSet(homes) {
		for _, name := range loginsInHome {
			files = append(files, loginFile{dir, name})
		}
	}
	for _, path := range sortedSet(paths) {
		if !slices.ContainsFunc(files, func(f loginFile) bool { return filepath.Join(f.dir, f.name) == path }) {
			files = append(files, loginFile{filepath.Dir(path), filepath.Base(path)})
		}
	}
	return files
}

// homes returns the home directories of the local users, and those in the usual place.
func (h host) homes() []string {
	homes := append(h.glob("/home/*"), h.path("/root"))
	users, _ := readFile(h.path("/etc/passwd"))
	for line := range strings.Lines(string(users)) {
		if fields := strings.Split(line, ":"); len(fields) > 5 && filepath.IsAbs(fields[5]) {
			homes = append(homes, h.path(fields[5]))
		}
	}
	return homes
}

// crioLoginFiles returns the files that CRI-O's settings name as global_auth_file.
func (h host) crioLoginFiles() (files []string) {
	for _, config := range append(h.glob("/etc/crio/crio.conf.d/*"), h.path("/etc/crio/crio.conf")) {
		text, _ := readFile(config) // most hosts have no CRI-O
		for _, match := range globalAuthFile.FindAllSubmatch(text, -1) {
			files = append(files, h.path(string(match[1])))
		}
	}
	return files
}

func (h host) glob(pattern string) []string {
	found, _ := filepath.Glob(h.path(pattern)) // all patterns are valid
	return found
}

// copyLoginsIn copies the logins in one file. It can both copy some and return an error.
func (h host) copyLoginsIn(f loginFile) (copied bool, err error) {
	root, err := os.OpenRoot(f.dir)
	if err != nil {
		return false, nil // many users have no home
	}
	defer root.Close()
	name := f.realName()
	old, owner, err := readIn(root, name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return false, nil
	}
	if err != nil || !bytes.Contains(old, []byte(h.otherAddr())) {
		return false, err
	}
	text, incomplete := withCopiedLogins(old, h.otherAddr(), h.addr)
	if bytes.Equal(text, old) {
		return false, incomplete
	}
	if err := replaceIn(root, name, text, owner); err != nil {
		return false, err
	}
	return true, incomplete
}

// withCopiedLogins returns a file such as auth.json in which each login at the address from is also
// one at the address to. It changes no login that is there. The error says why some are left out.
func withCopiedLogins(old []byte, from, to string) (text []byte, incomplete error) {
	v, root, err := parseJSON("", old)
	if err != nil {
		return old, errors.New("the file is no JSON object") // err may quote a secret
	}
	for _, table := range []string{"auths", "credHelpers"} {
		i := member(root, table)
		if i < 0 {
			continue
		}
		entries, ok := root.Members[i].Value.Value.(*hujson.Object)
		if !ok {
			continue
		}
		for _, m := range entries.Members {
			key := m.Name.Value.(hujson.Literal).String()
			newKey := strings.Replace(key, from, to, 1)
			if address, _ := splitRegistry(key); address != from || member(entries, newKey) >= 0 {
				continue
			}
			if login, ok := m.Value.Value.(*hujson.Object); ok && len(login.Members) > 0 {
				appendMember(entries, newKey, login)
			} else {
				incomplete = errors.New("a credential helper has the password")
			}
		}
	}
	return v.Pack(), incomplete
}

// readIn returns the content of a regular file below root, and its access.
func readIn(root *os.Root, name string) ([]byte, *access, error) {
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may be a pipe
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFile {
		return nil, nil, fmt.Errorf("not a regular file of at most %d bytes", maxFile)
	}
	text, err := io.ReadAll(io.LimitReader(f, maxFile))
	return text, accessIn(info), err
}

// replaceIn replaces a file below root in one step.
func replaceIn(root *os.Root, name string, text []byte, a *access) error {
	temporary := name + "." + rand.Text()
	f, err := root.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, a.apply(f), f.Sync(), f.Close()); err == nil {
		err = root.Rename(temporary, name)
	}
	if err != nil {
		_ = root.Remove(temporary)
	}
	return err
}

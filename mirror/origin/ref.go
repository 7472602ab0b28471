package origin

import (
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
)

// Maximum lengths in bytes.
const (
	maxRegistry = 255
	maxPath     = 512
)

const dockerHubAPI = "registry-1.docker.io"

// requestPath is the grammar of paths after a repository: "manifests/TAG", "blobs/DIGEST",
// "tags/list", "blobs/uploads/".
var requestPath = regexp.MustCompile(`^[a-z]+(/[A-Za-z0-9_][A-Za-z0-9._:+=-]*)*/?$`)

// canonicalRegistry checks the name of a registry and returns its Canonical form.
func canonicalRegistry(registry string) (string, error) {
	return oci.Canonical(registry), CheckHost(registry)
}

// hostName is a host name, or an IPv6 address in brackets, with an optional port.
var hostName = regexp.MustCompile(`^(?i:[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?)*|\[([0-9a-f:.]+)\])(?::([1-9][0-9]*))?$`)

// CheckHost checks HOST[:PORT].
func CheckHost(host string) error {
	m := hostName.FindStringSubmatch(host)
	valid := m != nil && len(host) <= maxRegistry
	if valid && m[4] != "" {
		a, err := netip.ParseAddr(m[4])
		valid = err == nil && a.Is6()
	}
	if valid && m[5] != "" {
		_, err := strconv.ParseUint(m[5], 10, 16)
		valid = err == nil
	}
	if !valid {
		return fmt.Errorf("%w: registry %.300q", ErrReference, host)
	}
	return nil
}

// CheckRemote is CheckHost for a registry on another machine. It refuses localhost, and addresses to
// which a client connects only if they are configured. It looks up no names.
func CheckRemote(host string) error {
	if err := CheckHost(host); err != nil {
		return err
	}
	name := strings.ToLower((&url.URL{Host: host}).Hostname())
	if name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return fmt.Errorf("%w: %s is this machine", ErrRefused, name)
	}
	if a, err := netip.ParseAddr(name); err == nil && kindOf(a)&(public|private) == 0 {
		return &addressError{a, kindOf(a)}
	}
	return nil
}

// defaultBase returns the address of a registry without configuration.
func defaultBase(registry string) *url.URL {
	if registry == oci.DockerHub {
		registry = dockerHubAPI
	}
	return &url.URL{Scheme: "https", Host: registry, Path: apiRoot}
}

func checkPath(path string) error {
	if len(path) > maxPath {
		return fmt.Errorf("%w: path of %d bytes", ErrReference, len(path))
	}
	if !requestPath.MatchString(path) {
		return fmt.Errorf("%w: path %q", ErrReference, path)
	}
	return nil
}

// redact returns u without user information, query and fragment, for logs and errors.
func redact(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

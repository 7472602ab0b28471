// Package clientsetup has the files in which `meshd setup` tells the node what a client needs of
// it. Setup writes one file for each client, and one with the registries that it has allowed for
// that client. The node reads them while it runs, so that setup neither edits the operator's
// meshd.yaml nor needs a restart of the node.
package clientsetup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/fileperm"
)

// DefaultDir is the default of --setup-dir.
const DefaultDir = "/etc/meshd/setup"

// A client that reaches the node at another address than loopback gets no password in its
// hosts.toml. It gets a sealed login: a token that only this node can open, for one registry.
const (
	SealedLogin   = "meshd.login." // such a token begins with this
	SealParameter = "seal"         // asks the mirror's token endpoint for one
)

const maxFile = 1 << 20 // bytes

// Settings are what one client, or all clients together, need of the node. The node's own settings
// and environment take precedence.
type Settings struct {
	// Proxied are the registries from which the client pulls with the node as its proxy. If there
	// are any, the node is the client's proxy for all other servers too.
	Proxied []string `json:"proxied,omitempty"`
	// Insecure are the registries that the client reaches with an unchecked certificate, or else
	// without TLS.
	Insecure []string `json:"insecure,omitempty"`
	// Allowed are the registries that the node accepts for preheats and pins, and whose tags it checks
	// for peers. That changes nothing about how the node reaches them.
	Allowed []string `json:"allowed,omitempty"`
	// Proxy is the company's proxy, which the client has or had.
	Proxy Proxy `json:"proxy,omitzero"`
	// OwnProxy says that the client has a proxy that it has not given to the node. So it may reach
	// registries that the node does not.
	OwnProxy bool `json:"own-proxy,omitempty"`
}

// Proxy has the values of HTTP_PROXY, HTTPS_PROXY and NO_PROXY. The URLs may contain a password.
// The keys are those of docker's daemon.json.
type Proxy struct {
	HTTP    string `json:"http-proxy,omitempty"`
	HTTPS   string `json:"https-proxy,omitempty"`
	NoProxy string `json:"no-proxy,omitempty"`
}

// IsSet reports whether p names a proxy.
func (p Proxy) IsSet() bool { return p.HTTP != "" || p.HTTPS != "" }

// File returns the path of a client's file in dir.
func File(dir, client string) string { return filepath.Join(dir, client+".json") }

// Read returns the settings in a file. A file that does not exist has none.
func Read(file string) (Settings, error) {
	text, err := fileperm.ReadText(file, maxFile)
	if errors.Is(err, fs.ErrNotExist) {
		return Settings{}, nil
	}
	if err != nil {
		return Settings{}, err
	}
	var s Settings
	if err := json.Unmarshal(text, &s); err != nil {
		return Settings{}, fmt.Errorf("%s: %w", file, err)
	}
	return s, nil
}

// ReadAll returns the settings of all clients in dir. If several have a proxy, that of a client
// with Proxied counts, because all its traffic depends on it. Otherwise the first file by name
// does. The error is about the files that it has skipped.
func ReadAll(dir string) (Settings, error) {
	var all Settings
	if dir == "" {
		return all, nil
	}
	files, errs := filepath.Glob(File(dir, "*"))
	for _, file := range files {
		s, err := Read(file)
		errs = errors.Join(errs, err)
		all.Proxied = append(all.Proxied, s.Proxied...)
		all.Insecure = append(all.Insecure, s.Insecure...)
		all.Allowed = append(all.Allowed, s.Allowed...)
		all.OwnProxy = all.OwnProxy || s.OwnProxy
		if !all.Proxy.IsSet() || len(s.Proxied) > 0 && s.Proxy.IsSet() {
			all.Proxy = s.Proxy
		}
	}
	return all, errs
}

// Allows reports whether a file in dir allows a registry, which is named in its canonical form. A
// file that cannot be read allows nothing.
func Allows(dir, registry string) bool {
	all, _ := ReadAll(dir)
	return slices.Contains(all.Allowed, registry)
}

// AllowCommand returns the command line that allows registries with valid names on a host.
func AllowCommand(registries ...string) string {
	command := "sudo meshd setup registry"
	for _, registry := range registries {
		if strings.HasPrefix(registry, "[") { // a shell would take an IPv6 address for a pattern
			registry = "'" + registry + "'"
		}
		command += " " + registry
	}
	return command
}

// ClientOf returns the name of the client with a User-Agent, or "" if that is not certain.
func ClientOf(agent string) string {
	program, version, _ := strings.Cut(strings.ToLower(agent), "/")
	switch program {
	case "docker", "buildkit":
		return "docker"
	case "containers", "libpod", "podman", "buildah":
		return "podman"
	case "cri-o":
		return "crio"
	case "containerd":
		if !strings.HasSuffix(version, "+unknown") { // as a library, for example in Docker 20.10
			return "containerd"
		}
	}
	return ""
}

// ReadFor returns the settings of a client in dir. For the client "" it is ReadAll.
func ReadFor(dir, client string) (Settings, error) {
	if dir == "" || client == "" {
		return ReadAll(dir)
	}
	return Read(File(dir, client))
}

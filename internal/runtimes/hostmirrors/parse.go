package hostmirrors

import (
	"encoding/json"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/meshd-project/meshd/internal/oci"
)

// hostTable is the settings of one host in a hosts.toml.
type hostTable struct {
	Capabilities []string
	CA, Client   any
	Header       map[string]any
	SkipVerify   bool `toml:"skip_verify"`
	OverridePath bool `toml:"override_path"`
}

// Nowhere is a host that setup writes only for its TLS settings. Nothing can listen on its port.
// docker prints this URL if no source has sent a layer, so its path explains that.
const Nowhere = "https://127.0.0.1:0/neither-meshd-nor-the-registry-sent"

// hostsTOML is a hosts.toml. Its own table has the settings of Server, or else of the registry.
type hostsTOML struct {
	hostTable
	Server string
	Host   map[string]hostTable
}

// ParseHosts returns the hosts of the hosts.toml in dir, in containerd's order. It returns none for
// an invalid file, which containerd ignores too.
func ParseHosts(dir string, text []byte) []Mirror {
	var file hostsTOML
	if toml.Unmarshal(text, &file) != nil {
		return nil
	}
	var list []Mirror
	for _, key := range hostKeys(text) {
		list = append(list, file.Host[key].mirror(dir, key))
	}
	if file.Server != "" {
		m := file.mirror(dir, file.Server)
		m.Server = true
		list = append(list, m)
	}
	return slices.DeleteFunc(list, func(m Mirror) bool { return m.Key == Nowhere || !m.Content && !m.Tags })
}

// hostKeys returns each KEY of the tables [host.KEY], in the order of the file.
func hostKeys(text []byte) (keys []string) {
	var p unstable.Parser
	for p.Reset(text); p.NextExpression(); {
		if p.Expression().Kind != unstable.Table {
			continue
		}
		var parts []string
		for it := p.Expression().Key(); it.Next(); {
			parts = append(parts, string(it.Node().Data))
		}
		if len(parts) > 1 && parts[0] == "host" && !slices.Contains(keys, parts[1]) {
			keys = append(keys, parts[1])
		}
	}
	return keys
}

func (t hostTable) mirror(dir, key string) Mirror {
	m, u := mirrorAt(key)
	m.Default = filepath.Base(dir) == defaultFolder
	m.Own = isRegistry(u, filepath.Base(dir))
	m.Insecure, m.Namespace, m.Content, m.Tags = t.SkipVerify, true, t.can("pull"), t.can("resolve")
	m.Referrers = t.can("referrers")
	if list, ok := t.CA.([]any); ok && len(list) == 1 {
		t.CA = list[0]
	}
	if m.CA, _ = t.CA.(string); m.CA != "" && !filepath.IsAbs(m.CA) {
		m.CA = filepath.Join(dir, m.CA)
	}
	switch hasAPI := strings.Contains(u.Path+"/", "/v2/"); {
	case t.CA != nil && m.CA == "" && !m.Own:
		m.Obstacle = "its ca is not one file"
	case t.Client != nil && !m.Own:
		m.Obstacle = "it needs a client certificate"
	case len(t.Header) > 0:
		m.Obstacle = "it needs headers"
	case t.OverridePath && !hasAPI:
		m.Obstacle = "its API is not below /v2"
	case !t.OverridePath && hasAPI && !strings.HasSuffix(u.Path, "/v2"):
		m.URL += "/v2"
	}
	return m
}

// isRegistry reports whether u is the address of the registry with a name, or with a folder of that
// name.
func isRegistry(u url.URL, name string) bool {
	if u.Path != "" && u.Path != "/v2" {
		return false
	}
	usualPort := ":443"
	if u.Scheme == "http" {
		usualPort = ":80"
	}
	name = oci.Canonical(name)
	return slices.Contains(foldersOf(oci.Canonical(u.Host)), name) || oci.Canonical(strings.TrimSuffix(u.Host, usualPort)) == name
}

func (t hostTable) can(capability string) bool {
	return len(t.Capabilities) == 0 || slices.ContainsFunc(t.Capabilities, func(c string) bool { return strings.EqualFold(c, capability) })
}

// Daemon has docker's own settings for registries, as daemon.json names them.
type Daemon struct {
	Mirrors  []string `json:"registry-mirrors"`
	Insecure []string `json:"insecure-registries"`
}

// ParseDaemon returns the mirrors of docker.io in the daemon.json in dir.
func ParseDaemon(dir string, text []byte) []Mirror {
	var d Daemon
	if json.Unmarshal(text, &d) != nil {
		return nil
	}
	return d.List(dir)
}

// List returns the mirrors of docker.io. dir contains docker's certs.d.
func (d Daemon) List(dir string) (list []Mirror) {
	for _, key := range d.Mirrors {
		m, u := mirrorAt(key)
		ip, _ := netip.ParseAddr(u.Hostname())
		m.Insecure = slices.ContainsFunc(d.Insecure, func(s string) bool {
			network, _ := netip.ParsePrefix(s)
			return strings.TrimPrefix(s, "https://") == u.Host || network.Contains(ip)
		})
		authorities, _ := filepath.Glob(filepath.Join(dir, "certs.d", u.Host, "*.crt"))
		clients, _ := filepath.Glob(filepath.Join(dir, "certs.d", u.Host, "*.cert"))
		switch {
		case len(clients) > 0:
			m.Obstacle = "it needs a client certificate"
		case len(authorities) > 1:
			m.Obstacle = "its ca is not one file"
		case len(authorities) == 1:
			m.CA = authorities[0]
		}
		list = append(list, m)
	}
	return list
}

// mirrorAt returns the mirror that a file names by key, without further settings, and its URL.
func mirrorAt(key string) (Mirror, url.URL) {
	m := Mirror{Key: key, Content: true, Tags: true, Referrers: true}
	if !strings.Contains(key, "://") {
		key = "https://" + key
	}
	u, err := url.Parse(key)
	switch {
	case err != nil || u.Host == "":
		m.Obstacle = "its address is not valid"
		return m, url.URL{}
	case u.User != nil:
		m.Obstacle = "it needs a login"
	}
	clean := url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimRight(u.Path, "/")}
	m.URL = clean.String()
	return m, clean
}

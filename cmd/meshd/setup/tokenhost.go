package setup

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// docker's BuildKit fetches all tokens with the TLS settings of the first host in hosts.toml. If
// that were meshd, builds could not log in at a registry with its own CA. So the first host only
// carries these settings, and has an address that refuses connections at once.
//
// That host cannot be the registry, because docker asks every host for layers, whatever its
// capabilities. Nor can the TLS settings go into meshd's own table, because requests for tokens
// would then fall back to plain HTTP.

// neverResolves keeps a host out of the look-up of images, which needs the capability pull too.
const neverResolves = `  capabilities = ["resolve"] # this table only gives TLS settings to builds`

// tokenHostLines returns that first table, or nothing if no TLS settings are needed. users is what
// the user has written in the file.
func (r registryHosts) tokenHostLines(h host, users []byte) []string {
	settings := r.certificates
	switch {
	case len(users) > 0:
		settings = firstTLSSettings(users)
	case r.insecure:
		settings = append(slices.Clone(settings), "skip_verify = true")
	case h.root == "/" && systemTrustsFolder(r.dir):
		return nil
	}
	if !r.forBuilds || len(settings) == 0 {
		return nil
	}
	return append([]string{fmt.Sprintf("[host.%q]", hostmirrors.Nowhere), neverResolves}, settings...)
}

// firstTLSSettings returns the TLS settings of the first host in a hosts.toml.
func firstTLSSettings(text []byte) (settings []string) {
	table, _ := decodeTOML("", text)
	if list := hostmirrors.ParseHosts("", text); len(list) > 0 && !list[0].Server {
		table, _ = lookup(table, "host", list[0].Key).(map[string]any)
	}
	for _, key := range []string{"ca", "client", "skip_verify"} {
		if table[key] != nil {
			value, _ := json.Marshal(table[key]) // for these values, JSON is valid TOML
			settings = append(settings, key+" = "+string(value))
		}
	}
	return settings
}

// systemTrustsFolder reports whether a folder's certificates add nothing to the system's store.
func systemTrustsFolder(dir string) bool {
	system, err := x509.SystemCertPool()
	if err != nil || hasClientCertificate(dir) {
		return false
	}
	both := system.Clone()
	files, _ := filepath.Glob(filepath.Join(dir, "*.crt"))
	for _, file := range files {
		text, _ := os.ReadFile(file) // docker reports a file that cannot be read
		both.AppendCertsFromPEM(text)
	}
	return both.Equal(system)
}

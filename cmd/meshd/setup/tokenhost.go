package setup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/hostmirrors"
)

// docker's BuildKit fetches all tokens with the TLS settings of the first host in hosts.toml. If that
// were meshd, builds could not log in at a registry with its own CA. And with TLS settings in meshd's
// table, they would fall back to plain HTTP. So the registry itself stays first, but only for pushes.

const onlyPushes = `  capabilities = ["push"]`

// tokenHostLines returns that first table, or nothing if the registry needs no TLS settings. users is
// what the user has written in the file.
func (r registryHosts) tokenHostLines(users []byte) []string {
	server, settings := "https://"+apiHost(r.registry), r.certificates
	switch {
	case !r.forBuilds:
		return nil
	case len(users) > 0:
		server, settings = r.usersServer(users)
	case r.insecure:
		server = "http://" + r.registry
		settings = append(slices.Clone(settings), "skip_verify = true")
	}
	if len(settings) == 0 {
		return nil
	}
	return append([]string{fmt.Sprintf("[host.%q]", tokenHostKey(server)), onlyPushes}, settings...)
}

// tokenHostKey spells a server in a way that the user's tables do not.
func tokenHostKey(server string) string { return strings.TrimSuffix(server, "/v2") + "/v2/" }

// usersServer returns the first host of the user's file with its TLS settings. It returns no settings
// if pushes might go elsewhere, or need more than these.
func (r registryHosts) usersServer(users []byte) (server string, settings []string) {
	table, _ := decodeTOML("", users)
	if list := hostmirrors.ParseHosts(r.dir, users); len(list) > 0 {
		server = list[0].URL
		if !list[0].Server {
			table, _ = lookup(table, "host", list[0].Key).(map[string]any)
		}
	}
	if len(listInHosts(r.file(), users).mirrors) > 0 || table["header"] != nil {
		return "", nil
	}
	for _, key := range []string{"ca", "client", "skip_verify"} {
		if table[key] != nil {
			value, _ := json.Marshal(table[key]) // for these values, JSON is valid TOML
			settings = append(settings, key+" = "+string(value))
		}
	}
	return cmp.Or(server, "https://"+apiHost(r.registry)), settings
}

package setup

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

// record is a client's file in --setup-dir: what the node has to know, and what --undo needs. It
// exists only if it has something to say.
type record struct {
	clientsetup.Settings
	// FormerProxies is the text that the key "proxies" had in daemon.json, "" if there was none.
	FormerProxies string `json:"former-proxies,omitempty"`
	// NamedInsecure has the registries of --insecure. They stay in Insecure until --undo.
	NamedInsecure []string `json:"named-insecure,omitempty"`
}

func (h host) recordFile(client string) string { return h.path(clientsetup.File(h.setupDir, client)) }

func (h host) readRecord(client string) (record, error) {
	var r record
	data, err := h.files.read(h.recordFile(client))
	if err != nil || data == nil {
		return r, err
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("%s: %w: %w", h.recordFile(client), err, errUnchanged)
	}
	return r, nil
}

// recordPart returns the part that writes a record. If a proxy in it has a password, only the owner
// of the node's data directory may read the file.
func (h host) recordPart(client string, r record) part {
	text, _ := json.MarshalIndent(r, "", "  ") // strings always marshal
	p := filePart(h.recordFile(client), append(text, '\n'))
	p.unwanted = string(text) == "{}"
	if strings.Contains(string(text), "@") {
		p.access = h.onlyForNode()
	}
	return p
}

// onlyForNode returns the access to a file that only the owner of the node's data directory may read.
// Without that directory, it is only for the user who runs setup.
func (h host) onlyForNode() *access { return onlyFor(accessOf(h.path(h.dataDir)).uid) }

// unknownInsecure returns those of some insecure registries that the node does not know as such.
func (r record) unknownInsecure(registries []string) []string {
	return slices.DeleteFunc(slices.Clone(registries), func(name string) bool { return slices.Contains(r.Insecure, name) })
}

// copyProxy gives the node the proxy of a client if --copy-proxy is set. Otherwise it notes whether
// the client has a proxy that the node may lack.
func (r *record) copyProxy(h host, client string, proxy clientsetup.Proxy) error {
	r.OwnProxy = false
	switch {
	case !h.copyProxy:
		mayTellNode := h.root == "/" && !h.isRootless()
		r.OwnProxy = mayTellNode && proxy.IsSet() && !r.Proxy.IsSet()
		return nil
	case !proxy.IsSet():
		return cli.Usagef("--copy-proxy: setup finds no proxy that %s uses", client)
	}
	r.Proxy = proxy
	return nil
}

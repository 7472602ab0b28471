package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/trust"
)

// fileWarnings returns a warning for each unusable file that a node reads only when it needs it.
// The node starts all the same, because the file may be repaired by then.
func fileWarnings(cfg config.Config) (out []string) {
	for _, r := range cfg.Origin.Registries {
		if err := checkCredentials(r); err != nil {
			out = append(out, fmt.Sprintf("--registry %s: its credentials cannot be used: %v", r.Host, err))
		}
	}
	for _, spec := range cfg.P2P.Bootstrap {
		if err := bootstrap.CheckFile(spec); err != nil {
			out = append(out, fmt.Sprintf("--bootstrap: %v", err))
		}
	}
	if path := cfg.P2P.AllowPeers; path != "" {
		text, err := fileperm.ReadTrusted(path, maxAllowList) // an error keeps the node from starting
		if peers, invalid := trust.ParseAllow(string(text)); err == nil && invalid == nil && len(peers) == 0 {
			out = append(out, fmt.Sprintf("--allow-peers: %s names no peer, so this node connects to no other host", path))
		}
	}
	return out
}

// checkCredentials checks the file with the login or token for a registry, if it has one.
func checkCredentials(r origin.Registry) error {
	if r.Credentials == "" {
		return nil
	}
	if !strings.EqualFold(r.Host, oci.ModelHub) {
		return origin.CheckCredentials(context.Background(), r)
	}
	header, err := origin.ReadToken(r.Credentials)
	if err == nil && len(strings.Fields(header)) != 2 { // the scheme and the token
		return fmt.Errorf("%s: want one line with a token", r.Credentials)
	}
	return err
}

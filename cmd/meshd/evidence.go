package main

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/safetext"
)

// evidenceCommand is `meshd evidence`, which lists proofs that a peer signed wrong data.
type evidenceCommand struct {
	adminFlags
	JSON bool `name:"json" help:"Print the proofs as a JSON list."`
}

// Run prints a line for each proof, the newest first. It verifies the signatures itself, so that
// the node need not be trusted.
func (e *evidenceCommand) Run(ctx context.Context, std cli.Streams) error {
	return show(ctx, std, &e.adminFlags, e.JSON, "/v1/evidence", func(w io.Writer, list []exchange.Evidence) {
		for _, p := range list {
			verdict := "signature valid"
			if p.Digest == "" {
				verdict = "not checked"
			} else if err := p.Check(); err != nil {
				verdict = err.Error()
			}
			safetext.Fprintf(w, "%s\t%s\tpiece %d of %s\t%s\n", p.Time.Format(time.RFC3339), p.Peer, p.Piece, cmp.Or(p.Digest.String(), hiddenDigest), verdict)
		}
	})
}

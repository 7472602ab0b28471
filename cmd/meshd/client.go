package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
)

// adminFlags are the flags of all commands that query the admin API of a node.
type adminFlags struct{ cli.AdminFlags }

// show prints the node's response at a path: with print, or unchanged if raw is set (--json).
func show[T any](ctx context.Context, std cli.Streams, f *adminFlags, raw bool, path string, print func(io.Writer, T)) error {
	c, err := f.Client()
	if err != nil {
		return err
	}
	data, err := c.Get(ctx, path)
	if err != nil {
		return fmt.Errorf("node at %s: %w", f.AdminAddr, err)
	}
	if raw {
		_, err := std.Out.Write(data)
		return err
	}
	var v T
	if err := json.Unmarshal(data, &v); err != nil {
		return fmt.Errorf("invalid response from the node at %s: %w", f.AdminAddr, err)
	}
	return aligned(std.Out, func(w io.Writer) { print(w, v) })
}

// aligned writes what print writes, with the columns of tables aligned. Tabs separate the columns, and
// a line without a tab ends a table.
func aligned(w io.Writer, print func(io.Writer)) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	print(t)
	return t.Flush()
}

func printJSON(w io.Writer, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = w.Write(append(data, '\n'))
	return err
}

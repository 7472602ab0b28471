package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/node"
	"github.com/meshd-project/meshd/node/admin/client"
)

// adminFlags are the flags of all commands that query the admin API of a node.
type adminFlags struct {
	AdminAddr      string `env:"MESHD_ADMIN_ADDR" default:"${admin_addr}" placeholder:"ADDR" help:"Admin address of the node: HOST:PORT, https://HOST:PORT or unix:PATH (default ${default})."`
	AdminTokenFile string `env:"MESHD_ADMIN_TOKEN_FILE" placeholder:"FILE" help:"File with the admin token (default: admin.token in --data-dir, if it is readable)."`
	AdminCA        string `name:"admin-ca" env:"MESHD_ADMIN_CA" placeholder:"FILE" help:"CA certificates (PEM) to trust for the admin address (default: the system's)."`
	DataDir        string `env:"MESHD_DATA_DIR" default:"${data_dir}" placeholder:"DIR" help:"Data directory of the node, which contains its admin token."`

	made *client.Client // by client
}

// client returns a client of the node's admin API. It does not connect yet: an error means that
// the flags are wrong.
func (f *adminFlags) client() (*client.Client, error) {
	if f.made != nil {
		return f.made, nil
	}
	c, err := client.New(client.Config{
		Addr: f.AdminAddr, TokenFile: f.AdminTokenFile, CA: f.AdminCA,
		OwnToken: filepath.Join(f.DataDir, node.AdminTokenFile),
	})
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	f.made = c
	return c, nil
}

// do sends a request to the node, with in as its JSON body, and decodes the response into out. Both may be
// nil.
func (f *adminFlags) do(ctx context.Context, method, path string, in, out any) error {
	c, err := f.client()
	if err != nil {
		return err
	}
	return c.Do(ctx, method, path, in, out)
}

// show prints the node's response at a path: with print, or unchanged if raw is set (--json).
func show[T any](ctx context.Context, std cli.Streams, f *adminFlags, raw bool, path string, print func(io.Writer, T)) error {
	c, err := f.client()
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
	_, err = fmt.Fprintf(w, "%s\n", data)
	return err
}

// singleLine replaces control characters, so that text from other hosts cannot break a table.
func singleLine(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, s)
}

package cli

import (
	"context"
	"os"
	"path/filepath"

	"github.com/meshd-project/meshd/node/admin/client"
	"github.com/meshd-project/meshd/node/config"
)

// AdminFlags are the flags of all commands that query the admin API of a node.
type AdminFlags struct {
	AdminAddr      string `env:"MESHD_ADMIN_ADDR" default:"${admin_addr}" placeholder:"ADDR" help:"Admin address of the node: HOST:PORT, https://HOST:PORT or unix:PATH (default ${default})."`
	AdminTokenFile string `env:"MESHD_ADMIN_TOKEN_FILE" placeholder:"FILE" help:"File with the admin token (default: admin.token in --data-dir, if it is readable)."`
	AdminCA        string `name:"admin-ca" env:"MESHD_ADMIN_CA" placeholder:"FILE" help:"CA certificates (PEM) to trust for the admin address (default: the system's)."`
	DataDir        string `env:"MESHD_DATA_DIR" default:"${data_dir}" placeholder:"DIR" help:"Data directory of the node, which contains its admin token."`

	made *client.Client // by Client
}

// Client returns a client of the node's admin API. It does not connect yet: an error means that
// the flags are wrong.
func (f *AdminFlags) Client() (*client.Client, error) {
	if f.made != nil {
		return f.made, nil
	}
	c, err := client.New(client.Config{
		Addr: f.AdminAddr, TokenFile: f.AdminTokenFile, CA: f.AdminCA,
		OwnToken: filepath.Join(f.DataDir, config.AdminTokenFile),
		// Root changes the host's settings by what the host's node says, so it must be that node.
		ExpectOwn: os.Geteuid() == 0 && f.AdminAddr == config.Default().Admin.Addr,
	})
	if err != nil {
		return nil, Usagef("%w", err)
	}
	f.made = c
	return c, nil
}

// Environment returns the variables with which another meshd command asks the same node.
func (f *AdminFlags) Environment() []string {
	return []string{
		"MESHD_ADMIN_ADDR=" + f.AdminAddr, "MESHD_ADMIN_TOKEN_FILE=" + f.AdminTokenFile,
		"MESHD_ADMIN_CA=" + f.AdminCA, "MESHD_DATA_DIR=" + f.DataDir,
	}
}

// Do sends a request to the node, with in as its JSON body, and decodes the response into out.
// Both may be nil.
func (f *AdminFlags) Do(ctx context.Context, method, path string, in, out any) error {
	c, err := f.Client()
	if err != nil {
		return err
	}
	return c.Do(ctx, method, path, in, out)
}

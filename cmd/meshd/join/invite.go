package join

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// InviteCommand is `meshd invite`.
type InviteCommand struct {
	Address string `placeholder:"HOST[:PORT]" help:"Address or name at which the new host reaches this one (default: the addresses that the node advertises)."`
	Yes     bool   `short:"y" help:"Set up the container clients of this host without asking."`
	cli.AdminFlags
}

const whatToDo = `
On the new host, run "sudo meshd join" and paste the line above. Any number of hosts can use it.
Keep it secret: it has the mesh key, so whoever has it can join and read the images of this mesh.
`

var restrictionNotes = map[string]string{
	"allow-peers":     `This node has allow-peers. First add the new host's peer id, which "meshd status" shows there, to that list on all hosts.`,
	"operator-public": "This node has operator-public. Join does not copy that, so set it on the new host too.",
}

// Run prints the invitation, and nothing else, to standard output.
func (c *InviteCommand) Run(ctx context.Context, std cli.Streams) error {
	if c.Address != "" && !isAddress(withPortOf(":1", c.Address)) {
		return cli.Usagef("--address %q: want HOST or HOST:PORT", c.Address)
	}
	about, err := c.askNode(ctx)
	if err != nil {
		return err
	}
	inv, err := c.invitation(about)
	if err != nil {
		return err
	}
	if err := cli.WriteSecret(std.Out, inv.line()+"\n"); err != nil {
		return err
	}
	fmt.Fprint(std.Err, whatToDo)
	if inv.OlderKeyID != "" {
		fmt.Fprintln(std.Err, "The mesh key is being rotated. A new host gets only the new key, so first give that key to all hosts of the mesh.")
	}
	for _, setting := range about.Restrictions {
		fmt.Fprintln(std.Err, restrictionNotes[setting])
	}

	// If the line goes into a pipe, the program at its other end may be asking questions.
	user := user{out: std.Err, canAsk: isTerminal(std.Out) && isTerminal(std.Err)}
	clients := clients{admin: &c.AdminFlags, user: user}
	changed, err := clients.offerSetup(ctx, c.Yes)
	if err == nil && changed {
		_, err = clients.tellVerdict(ctx)
	}
	return err
}

func (c *InviteCommand) askNode(ctx context.Context) (about api.Invite, err error) {
	err = c.Do(ctx, http.MethodGet, "/v1/invite", nil, &about)
	switch {
	case err != nil:
		return about, fmt.Errorf("node at %s: %w", c.AdminAddr, err)
	case about.KeyFile == "":
		return about, errors.New("this node has no mesh key, so no host can join it. Make one with `meshd key new > FILE`, name the file in mesh-key, and restart the node")
	}
	return about, nil
}

func (c *InviteCommand) invitation(about api.Invite) (inv invitation, err error) {
	keys, err := p2p.ReadSecretKeys(about.KeyFile)
	if errors.Is(err, fs.ErrPermission) {
		return inv, fmt.Errorf("run this command with sudo: it reads %s", about.KeyFile)
	}
	if err != nil {
		return inv, err
	}
	inv = invitation{Key: keys[0], PeerID: about.PeerID, Addrs: about.Addrs, Trusted: about.Trusted}
	if len(keys) > 1 {
		inv.OlderKeyID = keys[1].ID()
	}
	if c.Address != "" && len(about.Addrs) > 0 {
		inv.Addrs = []string{withPortOf(about.Addrs[0], c.Address)}
	}
	if err := inv.check(); err != nil {
		return inv, err
	}
	if len(inv.line()) > maxLine {
		return inv, fmt.Errorf("%d addresses are too many for one line: give this node a DNS name for them in bootstrap, or give --address",
			len(inv.Addrs)+len(inv.Trusted))
	}
	return inv, nil
}

// withPortOf returns an address as HOST:PORT. If it has no port, it gets that of the node's address.
func withPortOf(nodes, address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	_, port, _ := net.SplitHostPort(nodes)
	return net.JoinHostPort(strings.Trim(address, "[]"), port)
}

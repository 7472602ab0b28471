package main

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/trust"
)

type keyCommands struct {
	New      keyNewCommand      `cmd:"" name:"new" help:"Print a new mesh key. Nodes with the same key form a mesh."`
	Operator keyOperatorCommand `cmd:"" help:"Print a new operator key, which is needed to revoke peers."`
	Public   keyPublicCommand   `cmd:"" help:"Print the public key of an operator key, for 'meshd run --operator-public'."`
	Rotate   keyRotateCommand   `cmd:"" help:"Add a new key to a mesh key file. Nodes then use the new key and accept both."`
	Retire   keyRetireCommand   `cmd:"" help:"Remove the old key from a mesh key file. Do this once every node has the new key."`
	Show     keyShowCommand     `cmd:"" help:"Print the ids of the keys in a mesh key file. The ids are not secret."`
}

// keyNewCommand is `meshd key new`. It prints nothing but the key, for `meshd key new > mesh.key`.
type keyNewCommand struct{}

// Run prints 256 random bits in the format for private networks of libp2p.
func (keyNewCommand) Run(std cli.Streams) error {
	key, err := p2p.NewMeshKey()
	if err != nil {
		return err
	}
	return cli.WriteSecret(std.Out, key)
}

// keyFile is the argument of commands that read or change a mesh key file.
type keyFile struct {
	File string `arg:"" help:"Mesh key file, as for --mesh-key."`
}

// keyRotateCommand is `meshd key rotate`, the first step of a rotation.
type keyRotateCommand struct{ keyFile }

// Run adds a new key to the file, before the old one.
func (k keyRotateCommand) Run(std cli.Streams) error {
	ids, err := p2p.RotateMeshKey(k.File)
	if err != nil {
		return adviseSudo(k.File, err)
	}
	_, err = safetext.Fprintf(std.Out, "Added key %s; key %s stays valid. Copy %s to every host: nodes reload it within seconds.\n"+
		"When `meshd status` shows no connection with %s on any host, run meshd key retire %s and copy the file again.\n", ids[0], ids[1], k.File, ids[1], k.File)
	return err
}

// keyRetireCommand is `meshd key retire`, the last step of a rotation.
type keyRetireCommand struct{ keyFile }

// Run removes the old key from the file.
func (k keyRetireCommand) Run(std cli.Streams) error {
	ids, err := p2p.RetireMeshKey(k.File)
	if err != nil {
		return adviseSudo(k.File, err)
	}
	_, err = safetext.Fprintf(std.Out, "Only key %s is left. Copy %s to every host.\n", ids[0], k.File)
	return err
}

// keyShowCommand is `meshd key show`, which shows the ids of the mesh keys in a file.
type keyShowCommand struct{ keyFile }

// Run prints the ids of the keys in a file. The first key is the one in use.
func (k keyShowCommand) Run(std cli.Streams) error {
	ids, err := p2p.MeshKeyIDs(k.File)
	if err != nil {
		return adviseSudo(k.File, err)
	}
	for _, id := range ids {
		fmt.Fprintln(std.Out, id)
	}
	return nil
}

// keyOperatorCommand is `meshd key operator`, which makes a key for signing revocations.
type keyOperatorCommand struct{}

// Run prints a new operator key.
func (keyOperatorCommand) Run(std cli.Streams) error {
	text, err := trust.NewOperatorKey()
	if err != nil {
		return err
	}
	return cli.WriteSecret(std.Out, text)
}

// keyPublicCommand is `meshd key public`, which shows the public part of an operator key.
type keyPublicCommand struct {
	File string `arg:"" help:"Operator key file."`
}

// Run prints the public key that belongs to the operator key in the file.
func (k keyPublicCommand) Run(std cli.Streams) error {
	key, err := readOperatorKey(k.File)
	if err != nil {
		return err
	}
	text, err := trust.PublicText(key)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(std.Out, text)
	return err
}

func readOperatorKey(path string) (ed25519.PrivateKey, error) {
	raw, err := fileperm.ReadSecret(path)
	if err != nil {
		return nil, fmt.Errorf("operator key: %w", adviseSudo(path, err))
	}
	key, err := trust.ParseOperatorKey(raw)
	if err != nil {
		return nil, fmt.Errorf("operator key %s: %w", path, err)
	}
	return key, nil
}

// adviseSudo replaces the error for a user who may not use a key file by the advice to use sudo.
// The original error advises changing the file's owner or the user, which is right only for a
// node.
func adviseSudo(path string, err error) error {
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		return fmt.Errorf("%s: %w: run this command with sudo", path, fs.ErrPermission)
	}
	return err
}

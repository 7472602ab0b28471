package lab

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/netsim/testbed"
)

// spegelAddr is where Spegel serves containerd.
const spegelAddr = "127.0.0.1:65001"

// startSpegel starts Spegel beside each containerd. The first three hosts are everybody's bootstrap
// peers, as in Spegel's Helm chart.
func (c *contest) startSpegel(ctx context.Context) error {
	program, err := contestProgram("spegel")
	if err != nil {
		return err
	}
	args := []string{
		"registry",
		"--containerd-registry-config-path", "/unused", // only read to be compared with itself
		"--registry-addr", ":65001", "--router-addr", ":65003", "--metrics-addr", "127.0.0.1:65002",
		"--mirror-resolve-timeout", "1s", // 20ms, the default, is too short on full links
		"--bootstrap-kind", "static", "--static-bootstrap-peers",
	}
	for _, s := range c.stores[:min(3, len(c.stores))] {
		id, err := writeIdentity(s.Dir)
		if err != nil {
			return err
		}
		args = append(args, fmt.Sprintf("/ip4/%s/tcp/65003/p2p/%s", s.address, id))
	}
	for i, h := range c.hosts.all {
		if h.script.Arrives < 0 {
			continue
		}
		s := containerd{host: h}
		own := append(args[:len(args):len(args)], "--data-dir", h.Dir, "--containerd-sock", s.socket(),
			"--containerd-content-path", s.content())
		if h.Process, err = c.hosts.start(i, h.script.Name, exec.Command(program, own...)); err != nil {
			return err
		}
	}
	for _, s := range c.stores {
		err := s.host.Wait(ctx, func(ctx context.Context) error {
			return testbed.GetJSON(ctx, s.HTTP, "http://"+spegelAddr+"/readyz", nil)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// writeIdentity writes a new key into Spegel's data directory and returns the peer id.
func writeIdentity(dir string) (peer.ID, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return "", err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	if err := os.WriteFile(filepath.Join(dir, "private.key"), text, 0o600); err != nil {
		return "", err
	}
	key, err := crypto.UnmarshalEd25519PublicKey(public)
	if err != nil {
		return "", err
	}
	return peer.IDFromPublicKey(key)
}

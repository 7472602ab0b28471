package whole

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// controlPort is where the nodes listen for control connections.
const controlPort = 65003

// install makes the mesh key and a machine for each node of the script. Their files are in dir.
func (r *run) install(dir string) error {
	key, err := p2p.NewMeshKey()
	if err != nil {
		return err
	}
	if err := os.WriteFile(meshKeyFile(dir), []byte(key), 0o600); err != nil {
		return err
	}
	for i, n := range r.script.Nodes {
		m := &machine{Node: n, station: r.wiring.nodes[i], names: &r.names, config: r.configOf(n, dir), turn: make(chan struct{}, 1)}
		m.id, err = writeIdentity(m.config.DataDir, fmt.Sprint(r.scenario.Seed, " ", n.Name))
		if err != nil {
			return fmt.Errorf("make the identity of %s: %w", n.Name, err)
		}
		m.config.Network = nodeNetwork{m.station, &r.names, &r.partners, m.id}
		m.client = &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return m.station.Dial(ctx, addr) },
		}}
		r.machines = append(r.machines, m)
	}
	return nil
}

func meshKeyFile(dir string) string { return filepath.Join(dir, "mesh.key") }

// configOf returns the settings of a node. It finds and trusts its peers as with the Helm chart, and reads
// nothing about this machine's container runtimes.
func (r *run) configOf(n vnet.Node, dir string) config.Config {
	c := config.Default()
	c.DataDir = filepath.Join(dir, n.Name)
	c.Zone = r.scenario.Zones[n.Zone].Name
	c.Seed = n.Seed
	c.Sizes = (*spec.Scenario)(r.scenario).Sizes()
	c.P2P.MeshKey = meshKeyFile(dir)
	c.P2P.Addrs = []string{fmt.Sprintf("0.0.0.0:%d", controlPort)}
	c.P2P.Bootstrap = []string{fmt.Sprintf("dns:%s:%d", meshName, controlPort)}
	c.Mirror.DefaultRegistry = registryName
	c.Origin.Registries = []origin.Registry{{Host: registryName, URL: r.registry.url()}}
	c.Origin.MirrorsFrom = nil
	c.Origin.SetupDir = filepath.Join(dir, "no-setup")
	// A result must not depend on how full the disk is.
	c.Store.MinFree = 1 << 20
	c.Store.MinFreeShare = 0
	return c
}

// writeIdentity makes a data directory with an identity that follows from a text. So the seed of a
// scenario decides which nodes are relays and arbiters.
func writeIdentity(dataDir, text string) (peer.ID, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.NewChaCha8(sha256.Sum256([]byte(text))))
	if err != nil {
		return "", err
	}
	data, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		return "", err
	}
	if err := os.Mkdir(dataDir, 0o700); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dataDir, config.IdentityFile), data, 0o600); err != nil {
		return "", err
	}
	return peer.IDFromPrivateKey(key)
}

// nodeNetwork implements sockets.Network for one node.
type nodeNetwork struct {
	*station
	*nameServer
	partners *partners
	self     peer.ID
}

// NoteWrite implements sockets.Network.
func (n nodeNetwork) NoteWrite(protocol, to string) {
	n.partners.noteWrite(protocol, n.self, peer.ID(to))
}

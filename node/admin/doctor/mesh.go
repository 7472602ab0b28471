package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// mesh is what a node knows about its way into the mesh, and about the other hosts there.
type mesh struct {
	self             peer.ID
	revoked          bool   // the operator has revoked this node
	keyFile          string // --mesh-key
	advertised       string // --advertise-addr
	connected, known int    // members
	canJoin          bool   // `meshd join` writes the files that this node reads
	otherVersion     string // not empty: the known members have another IP version

	outdated []string // connected hosts that speak another protocol, with their versions

	bootstrap bool               // --bootstrap is given
	answers   []bootstrap.Answer // from its addresses

	allowFile string    // --allow-peers
	leftOut   []peer.ID // bootstrap nodes that allowFile leaves out

	survey
}

// checkMesh checks the mesh key, whether the node has found other members and, if not, why, and the
// other hosts. Each cause is one problem.
func (n *Node) checkMesh(ctx context.Context) []Check {
	list, _ := n.Gate.Revoked()
	revoked := slices.Contains(list.Peers, n.Host.ID())
	if c := n.checkMeshKey(); !revoked && (c.Level != OK || n.Config.P2P.MeshKey == "") {
		return []Check{c}
	}
	m := mesh{
		self: n.Host.ID(), revoked: revoked, keyFile: n.Config.P2P.MeshKey, advertised: n.Config.P2P.Advertise,
		connected: n.Topology.Connected(), known: len(n.Topology.Members()), otherVersion: n.otherIPVersion(),
		bootstrap: len(n.Config.P2P.Bootstrap) > 0, allowFile: n.Config.P2P.AllowPeers, canJoin: n.Config.UsesServiceFiles(),
		outdated: n.outdatedHosts(),
	}
	var wg sync.WaitGroup
	wg.Go(func() { m.survey = n.look(ctx) })
	if m.bootstrap {
		m.answers = n.Bootstrap.Check(ctx, maxAddresses)
	}
	wg.Wait()
	for _, a := range m.answers {
		if a.Err == nil && !n.Gate.Admits(a.ID) && !slices.Contains(list.Peers, a.ID) && !slices.Contains(m.leftOut, a.ID) {
			m.leftOut = append(m.leftOut, a.ID)
		}
	}
	seeds := seedChecks(n.Zone.Name, n.Config.Seed, n.Topology.Zones())
	return m.checks(seeds)
}

// checks returns the results. seeds has the checks of the number of seeds in each zone. They are
// used only if no seed is missing.
func (m *mesh) checks(seeds []Check) []Check {
	if addr := m.otherKeyAt(); m.connected == 0 && addr != "" && !m.answered() {
		return one(Fail, "mesh key", fmt.Sprintf("%s does not have the key in %s, so this node is alone", addr, m.keyFile), m.adviceForOtherKey())
	}
	out := slices.Concat(m.checkKeys(), m.checkPeers(), m.checkOutdated(), m.checkBootstrap(), m.checkAllowList())
	if m.connected == 0 {
		return append(out, seeds...)
	}
	if missing := m.checkMissingSeeds(); missing != nil {
		seeds = missing
	}
	return slices.Concat(out, seeds, m.checkVanished(), m.checkIndirectHosts(), m.checkPortsOfOthers(), m.checkOwnPorts())
}

func (m *mesh) adviceForOtherKey() string {
	const otherMesh = "if that host belongs to another mesh, correct --bootstrap, and leave both keys as they are. "
	if m.canJoin {
		return otherMesh + "Else run `sudo meshd invite` on that host, and `sudo meshd join` on this one"
	}
	return otherMesh + "Else put the current key of this mesh into " + m.keyFile + "; no restart is needed"
}

// adviceForFirstNode says how a node that has found no other gets peers. byHand is the way without
// `meshd join`.
func (m *mesh) adviceForFirstNode(byHand string) string {
	if m.canJoin {
		return "to add a host, run `sudo meshd invite` here and `sudo meshd join` there; to join an existing mesh, run them the other way round"
	}
	return byHand
}

// otherKeyAt returns an address at which somebody answers who has another mesh key, "" if none is known.
func (m *mesh) otherKeyAt() string {
	for _, a := range m.answers {
		if errors.Is(a.Err, p2p.ErrOtherKey) {
			return a.Addr
		}
	}
	for _, h := range m.hosts {
		if h.hasOtherKey() {
			return h.name
		}
	}
	return ""
}

// answered reports whether a node with the right key answers at an address of --bootstrap.
func (m *mesh) answered() bool { return m.count() > 0 }

// failed returns why addresses of --bootstrap do not work, without those of hosts that another check names.
func (m *mesh) failed() error {
	var errs []error
	for _, a := range m.answers {
		if m.connected == 0 || !m.names(a.Addr) {
			errs = append(errs, a.Err)
		}
	}
	return errors.Join(errs...)
}

func (m *mesh) checkPeers() []Check {
	switch {
	case m.revoked:
		return one(Fail, "peers", "this node has been revoked", "if the operator agrees, run at another node: meshd revoke --undo "+m.self.String())
	case m.connected > 0:
		return one(OK, "peers", fmt.Sprintf("%d connected of %d known", m.connected, m.known), "")
	case len(m.leftOut) > 0:
		return one(Skipped, "peers", "none: see the allow list check", "")
	case len(m.outdated) > 0:
		return one(Skipped, "peers", "none: see the upgrade check", "")
	case m.answered():
		return one(Fail, "peers", "none, although the bootstrap node answers",
			"wait a few seconds if this node has just started; else the others refuse "+m.self.String()+": look for it in their --allow-peers and /v1/revoked")
	case m.otherVersion != "":
		return one(Fail, "peers", fmt.Sprintf("none connected of %d known: %s", m.known, m.otherVersion),
			"give the hosts addresses of the same IP version, and let --p2p-addr and --data-addr listen there")
	case m.failed() != nil:
		return one(Skipped, "peers", "none: see the bootstrap check; meanwhile pulls go to the registry", "")
	case m.known > 0:
		return one(Fail, "peers", fmt.Sprintf("none connected of %d known", m.known),
			"start meshd on the other hosts. If it runs there, open the port of --p2p-addr between the hosts; "+
				"if that is open, the others may refuse this node: see their /v1/revoked and --allow-peers")
	case !m.bootstrap:
		return one(Warn, "peers", "none, and no bootstrap address is given", m.adviceForFirstNode("to join a mesh, set --bootstrap, unless other nodes name this node in theirs"))
	}
	return one(Warn, "peers", "none: the bootstrap addresses have led to no other node yet", m.adviceForFirstNode("start the other nodes, or add one of them to --bootstrap"))
}

func (m *mesh) checkBootstrap() []Check {
	err := m.failed()
	switch found := fmt.Sprintf("%d of %d nodes answer", m.count(), len(m.answers)); {
	case !m.bootstrap || m.revoked || m.connected == 0 && m.otherVersion != "":
		return nil
	case len(m.answers) == 0:
		return one(Skipped, "bootstrap", "leads to this node only, or uses mDNS", "")
	case err == nil && !m.answered():
		return nil // the checks of other hosts name those that do not answer
	case err == nil:
		return one(OK, "bootstrap", found, "")
	case m.answered() || m.connected > 0:
		return one(Warn, "bootstrap", found+": "+firstLine(err), "correct --bootstrap, or start the missing nodes")
	case strings.Contains(err.Error(), "certificate has expired or is not yet valid"):
		return one(Fail, "bootstrap", "the clocks of this host and of the bootstrap node differ: "+firstLine(err), "set both clocks: timedatectl set-ntp true")
	}
	if errors.As(err, new(*net.DNSError)) {
		return one(Fail, "bootstrap", "no node answers: "+firstLine(err), "correct the name in --bootstrap, or check the name servers of this host")
	}
	if version := unroutable(err); version != "" {
		return one(Fail, "bootstrap", fmt.Sprintf("no node answers: this host has no %s connection: %s", version, firstLine(err)),
			"add an address of this host's IP version to --bootstrap, or give the host an "+version+" address")
	}
	return one(Fail, "bootstrap", "no node answers: "+firstLine(err), "start meshd there, check the address of --bootstrap, and let TCP port 65003 through all firewalls")
}

// count returns how many nodes of --bootstrap answer.
func (m *mesh) count() (n int) {
	for _, a := range m.answers {
		if a.Err == nil {
			n++
		}
	}
	return n
}

// checkAllowList names bootstrap nodes that this node's own allow list leaves out.
func (m *mesh) checkAllowList() []Check {
	if len(m.leftOut) == 0 {
		return nil
	}
	level := Fail
	if m.connected > 0 {
		level = Warn
	}
	var ids []string
	for _, id := range m.leftOut {
		ids = append(ids, id.String())
	}
	return one(level, "allow list", "--allow-peers leaves out the bootstrap node: "+strings.Join(ids, ", "),
		"add it to "+m.allowFile+", which is read again within seconds")
}

package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// Hosts that are copies of one virtual machine have the same identity key, so the mesh takes them
// for one node. Such hosts are called twins. A node gives up its identity only if another running
// host has it too, and the key was made on another machine. So an identity survives everything
// that happens to a single host: upgrades, reboots, new containers, new machine ids, and backups
// that replace a lost host.

const (
	maxSuspects  = 16               // addresses waiting to be checked
	recheckTwins = 10 * time.Minute // between two checks of an address
	twinTimeout  = 5 * time.Second
)

// suspects has the addresses at which this node's identity was seen.
type suspects chan multiaddr.Multiaddr

// add adds addresses to check. It does not block.
func (s suspects) add(addrs ...multiaddr.Multiaddr) {
	for _, a := range addrs {
		select {
		case s <- a:
		default:
		}
	}
}

// twins looks for other hosts that have this node's identity.
type twins struct {
	file       string // has the identity
	copied     bool   // the identity was made on another machine
	host       host.Host
	identifier *p2p.Identifier
	suspects   suspects
	restarter  *restarter

	at atomic.Pointer[string] // the address of such a host, nil if none is known
}

func newTwins(cfg *config.Config, id *identity, m *mesh, r *restarter) *twins {
	return &twins{
		file: inDataDir(cfg, config.IdentityFile), copied: id.copied, host: m.host, identifier: m.identifier, suspects: m.selfSeen, restarter: r,
	}
}

// found returns the address of another host with this node's identity, "" if none is known.
func (t *twins) found() string {
	if at := t.at.Load(); at != nil {
		return *at
	}
	return ""
}

// watch checks suspects until ctx is done, or until the node restarts with a new identity.
func (t *twins) watch(ctx context.Context) error {
	checked := make(map[string]time.Time)
	for {
		var addr string
		select {
		case <-ctx.Done():
			return nil
		case a := <-t.suspects:
			var err error
			if _, addr, err = manet.DialArgs(a); err != nil || time.Since(checked[addr]) < recheckTwins {
				continue
			}
		}
		if len(checked) >= maxSuspects {
			clear(checked)
		}
		checked[addr] = time.Now()
		isTwin := t.isTwin(ctx, addr)
		switch {
		case !isTwin && addr == t.found():
			t.at.Store(nil)
		case isTwin && t.copied:
			if t.replaceIdentity(addr) {
				return nil
			}
		case isTwin:
			log.Errorw("another host has the same identity: on the copy, stop meshd, remove the file and start meshd",
				"addr", addr, "peer", t.host.ID(), "file", t.file)
			t.at.Store(&addr)
		}
	}
}

// isTwin reports whether another process with this node's identity answers at an address. It
// returns false if the address leads to this node itself, even through a router.
func (t *twins) isTwin(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, twinTimeout)
	defer cancel()
	other, err := t.identifier.Ask(ctx, addr)
	if err != nil || other.ID != t.host.ID() {
		return false
	}
	for _, a := range t.host.Network().ListenAddresses() {
		if _, own, err := manet.DialArgs(p2p.LoopbackOnly([]multiaddr.Multiaddr{a})[0]); err == nil {
			if self, err := t.identifier.Ask(ctx, own); err == nil {
				return self.Process != other.Process
			}
		}
	}
	return false
}

// replaceIdentity removes the identity of this node, which is a copy of the one at addr, and restarts
// the node. It returns false if the file cannot be removed.
func (t *twins) replaceIdentity(addr string) bool {
	if err := os.Remove(t.file); err != nil {
		log.Errorw("cannot remove the identity, which another host has too", "addr", addr, "err", err)
		t.at.Store(&addr)
		return false
	}
	log.Warnw("this host is a copy of another: it gets an identity of its own", "addr", addr, "peer", t.host.ID())
	t.at.Store(&addr)
	t.restarter.restartWithNewIdentity()
	return true
}

// checkMachine reports whether the identity was made on another machine. If the identity is new,
// or the file does not exist, it records this machine in the file. hadIdentity says whether there
// was an identity before this start.
func checkMachine(path string, hadIdentity bool) (copied bool) {
	here := machine()
	saved, err := os.ReadFile(path)
	if hadIdentity && err == nil {
		return strings.TrimSpace(string(saved)) != here
	}
	if hadIdentity && !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("cannot read for which machine the identity was made", "err", err)
		return false
	}
	if err := atomicfile.WriteIfRoom(path, []byte(here+"\n"), 0o600); err != nil {
		log.Warnw("cannot save for which machine the identity was made", "err", err)
	}
	return false
}

// machine returns a text that differs between this host and a copy of it. It is a hash of the
// machine id and the host name, because systemd asks to keep the id private. Both are used because
// either may be missing, or equal on the two hosts.
func machine() string {
	h := sha256.New()
	h.Write([]byte("meshd machine\x00"))
	id, _ := os.ReadFile("/etc/machine-id")
	h.Write(id)
	name, _ := os.Hostname()
	h.Write([]byte(name + "\x00"))
	return hex.EncodeToString(h.Sum(nil)[:16])
}

package p2p

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	reloadInterval  = 2 * time.Second  // between two reads of the key file
	maxReplaceWait  = 32 * time.Second // between two rounds of replacing connections
	replaceDialTime = 3 * time.Second  // for one dial
)

// Keyring holds the mesh keys in force and the connections that were made with each. While it runs
// it follows changes of the key file. Its methods may be called concurrently.
type Keyring struct {
	file *renewed.Value[[]meshKey]

	mu    sync.Mutex
	keys  []meshKey              // the newest first
	conns map[*memberConn]string // key id by connection

	strangers strangers
}

// OpenKeyring reads the key file that the operator gave.
func OpenKeyring(path string) (*Keyring, error) { return openKeyring(path, fileperm.ReadSecret) }

// OpenOwnKeyring reads the key file that the node keeps for itself, and makes it first if it does
// not exist. If the disk is full, the new key stays in memory.
func OpenOwnKeyring(path string) (*Keyring, error) {
	raw, err := fileperm.OwnSecret(path, func() ([]byte, error) {
		text, err := NewMeshKey()
		return []byte(text), err
	})
	if err != nil {
		return nil, fmt.Errorf("mesh key: %w", err)
	}
	return openKeyring(path, func(string) ([]byte, error) { return raw, nil })
}

// openKeyring reads a key file with the function read, which checks the file's permissions.
func openKeyring(path string, read func(string) ([]byte, error)) (*Keyring, error) {
	file, err := renewed.New(func() ([]meshKey, error) {
		_, keys, err := readKeyFile(path, read)
		return keys, err
	}, path)
	return &Keyring{file: file, keys: file.Get(), conns: make(map[*memberConn]string)}, err
}

// Strangers returns the IP addresses from which somebody keeps connecting with another mesh key.
func (k *Keyring) Strangers() []string { return k.strangers.list(time.Now()) }

// Newest returns the newest mesh key itself, which is secret.
func (k *Keyring) Newest() []byte { return k.all()[0].psk }

// all returns the keys, the newest first.
func (k *Keyring) all() []meshKey {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.keys
}

// Run follows changes of the key file until ctx ends. After a change it replaces the connections
// of h that were made with an older key.
func (k *Keyring) Run(ctx context.Context, h host.Host) error {
	wait := reloadInterval
	next := time.Now()
	for sleep.For(ctx, reloadInterval) {
		if k.reload() {
			wait, next = reloadInterval, time.Now()
		}
		if !time.Now().Before(next) {
			k.replaceConns(ctx, h)
			wait = min(2*wait, maxReplaceWait)
			next = time.Now().Add(wait)
		}
	}
	return nil
}

// reload reads the key file again if it has changed, and reports whether the keys have.
func (k *Keyring) reload() (changed bool) {
	keys := k.file.Get()
	k.mu.Lock()
	defer k.mu.Unlock()
	changed = !slices.Equal(keyIDs(keys), keyIDs(k.keys))
	k.keys = keys
	if changed {
		k.strangers.clear()
		log.Infow("mesh key changed", "ids", keyIDs(keys))
	}
	return changed
}

// replaceConns closes the connections whose key is no longer valid. While two keys are valid, it
// also replaces the connections that this node has dialed with the older one. It dials again with
// the newest key, and closes the old connection at its next call. So the peer stays connected, and
// streams can move over. If the peer does not have the newest key yet, a later call tries again.
// Connections that peers dialed are replaced by those peers. A forwarded connection cannot have a
// second one beside it, so it is closed at once.
func (k *Keyring) replaceConns(ctx context.Context, h host.Host) {
	invalid, outdated := k.oldConns()
	for _, c := range invalid {
		c.Close() //nolint:errcheck // it is gone either way
	}
	for _, c := range outdated {
		dctx, cancel := context.WithTimeout(ctx, replaceDialTime)
		err := dialWithNewestKey(dctx, h, c.peer)
		cancel()
		if err == nil && c.replaced {
			c.Close() //nolint:errcheck // it is gone either way
		}
		c.replaced = err == nil
		if ctx.Err() != nil {
			return
		}
	}
}

// oldConns returns the connections that have to be closed (invalid), and the direct ones that
// this node dialed with a valid key that is not the newest (outdated).
func (k *Keyring) oldConns() (invalid, outdated []*memberConn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for c, id := range k.conns {
		switch {
		case !k.validLocked(id), id != k.keys[0].id && c.peer != "" && Forwarder(c.RemoteMultiaddr()) != "":
			invalid = append(invalid, c)
		case id != k.keys[0].id && c.peer != "":
			outdated = append(outdated, c)
		}
	}
	return invalid, outdated
}

func (k *Keyring) validLocked(id string) bool {
	return slices.ContainsFunc(k.keys, func(key meshKey) bool { return key.id == id })
}

// usesNewest reports whether a connection was made with the newest key.
func (k *Keyring) usesNewest(c *memberConn) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.conns[c] == k.keys[0].id
}

// acceptedFrom returns the connection that a peer dialed from an address, nil if it is closed.
func (k *Keyring) acceptedFrom(addr multiaddr.Multiaddr) *memberConn {
	k.mu.Lock()
	defer k.mu.Unlock()
	for c := range k.conns {
		if c.peer == "" && c.RemoteMultiaddr().Equal(addr) {
			return c
		}
	}
	return nil
}

// add records the key that encrypts a connection. It returns false if the key is no longer valid
// or the connection is closed.
func (k *Keyring) add(c *memberConn, key meshKey) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c.closed || !k.validLocked(key.id) {
		return false
	}
	k.conns[c] = key.id
	return true
}

func (k *Keyring) remove(c *memberConn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	c.closed = true
	delete(k.conns, c)
}

// MeshKey describes a mesh key in /v1/status. When no connection uses the old key any more, the
// operator knows that a rotation has reached all nodes.
type MeshKey struct {
	ID          string `json:"id"`
	Connections int    `json:"connections"` // made with this key
}

// Status returns the keys in force, the newest first.
func (k *Keyring) Status() []MeshKey {
	k.mu.Lock()
	defer k.mu.Unlock()
	var out []MeshKey
	for _, key := range k.keys {
		s := MeshKey{ID: key.id}
		for _, id := range k.conns {
			if id == key.id {
				s.Connections++
			}
		}
		out = append(out, s)
	}
	return out
}

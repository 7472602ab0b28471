package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/node/config"
)

// A node is ready when it is connected to the members that it has found. One that cannot be reached
// does not hold it up for ever, and a node without a mesh is ready at once.
func TestReadyOnceConnectedToTheMesh(t *testing.T) {
	const never = time.Hour
	for _, row := range []struct {
		name                       string
		searched, connected, stops time.Duration // since the start
		ready                      bool
		after                      time.Duration
	}{
		{"no mesh", 0, 0, never, true, 0},
		{"connected when the search ends", time.Second, time.Second, never, true, time.Second},
		{"connected later", time.Second, 5 * time.Second, never, true, 5 * time.Second},
		{"a member cannot be reached", time.Second, never, never, true, time.Second + joinTimeout},
		{"stopped during the search", never, never, time.Second, false, time.Second},
		{"stopped while it connects", time.Second, never, 2 * time.Second, false, 2 * time.Second},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				ctx, stop := context.WithTimeout(t.Context(), row.stops)
				defer stop()
				searched := make(chan struct{})
				time.AfterFunc(row.searched, func() { close(searched) })
				ready := awaitMesh(ctx, searched, func() bool { return time.Since(start) < row.connected })
				if d := time.Since(start); ready != row.ready || d < row.after || d > row.after+2*searchPoll {
					t.Errorf("ready %t after %v, want %t after %v", ready, d, row.ready, row.after)
				}
			})
		})
	}
}

// movedHost is a libp2p host whose address has changed.
type movedHost struct {
	host.Host
	at multiaddr.Multiaddr
}

func (h movedHost) Addrs() []multiaddr.Multiaddr { return []multiaddr.Multiaddr{h.at} }

// The file with a node's address follows the address, and is gone when the node stops.
func TestAddrFileFollowsTheAddress(t *testing.T) {
	n := launch(t, testConfig(t, ""), nil)
	path := filepath.Join(t.TempDir(), config.PeerAddrFile)
	file := addrFile{path, movedHost{n.mesh.host, multiaddr.StringCast("/ip4/10.7.7.7/tcp/7")}}
	if err := os.WriteFile(path, []byte("/ip4/127.0.0.1/tcp/1/p2p/x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- file.keep(ctx, "/ip4/127.0.0.1/tcp/1/p2p/x", time.Millisecond) }()
	eventually(t, "the new address", func() bool {
		text, err := os.ReadFile(path)
		return err == nil && string(text) == "/ip4/10.7.7.7/tcp/7/p2p/"+n.mesh.host.ID().String()+"\n"
	})
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file is still there: %v", err)
	}
}

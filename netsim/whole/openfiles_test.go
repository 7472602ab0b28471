package whole

import (
	"context"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/node/admin/api"
)

// shortNetwork is the network of a node that may have run out of file descriptors.
type shortNetwork struct {
	sockets.Network
	exhausted atomic.Bool
}

// Dial implements sockets.Network.
func (n *shortNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if n.exhausted.Load() {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("socket", syscall.EMFILE)}
	}
	return n.Network.Dial(ctx, addr)
}

func TestLackOfDescriptorsIsNoOutage(t *testing.T) {
	if testing.Short() {
		t.Skip("runs whole nodes")
	}
	onVirtualClock(t, func(t *testing.T, dir string) {
		img, err := newImage("v1", []int64{kib})
		must(t, err)
		r := prepare(t, dir, 1, []*image{img})
		defer r.cleanUp()
		must(t, r.registry.listen())
		host := r.machines[0]
		network := &shortNetwork{Network: host.config.Network}
		host.config.Network = network
		must(t, r.formMesh(t.Context()))
		must(t, pullImage(t, host, img))

		time.Sleep(time.Hour) // the permission expires, and idle connections close
		network.exhausted.Store(true)
		if err := pullImage(t, host, img); err == nil || !strings.Contains(err.Error(), "503") {
			t.Errorf("the pull of a cached image: %v, want a 503", err)
		}
		time.Sleep(time.Minute)
		var pulls api.Pulls
		must(t, host.askAdmin(t.Context(), "/v1/pulls", &pulls))
		if !strings.Contains(pulls.Trouble, openfiles.Problem) {
			t.Errorf("the node reports %q", pulls.Trouble)
		}

		network.exhausted.Store(false)
		must(t, pullImage(t, host, img))
	})
}

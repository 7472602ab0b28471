package ask

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
)

// A node answers only so many questions at once and refuses the others. stop ends the answers under way.
func TestServe(t *testing.T) {
	net, err := mocknet.FullMeshConnected(2)
	if err != nil {
		t.Fatal(err)
	}
	defer net.Close()
	asking, asked := net.Hosts()[0], net.Hosts()[1]
	begun := make(chan struct{})
	stop := Serve(asked, "/test/1", 1, time.Hour, func(ctx context.Context, _ peer.ID, s io.ReadWriter) error {
		if _, err := io.WriteString(s, "yes"); err != nil {
			return err
		}
		close(begun)
		<-ctx.Done()
		return ctx.Err()
	})
	question := func(s io.ReadWriter) error {
		_, err := io.ReadFull(s, make([]byte, 3))
		return err
	}
	if err := Peer(t.Context(), asking, asked.ID(), "/test/1", question); err != nil {
		t.Errorf("first question: %v", err)
	}
	<-begun
	if Peer(t.Context(), asking, asked.ID(), "/test/1", question) == nil {
		t.Error("a second question was answered while the first still was")
	}
	stop()
}

// newHosts returns three hosts that are connected to each other.
func newHosts(t *testing.T) (own, hangs, healthy host.Host) {
	t.Helper()
	net, err := mocknet.FullMeshConnected(3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = net.Close() })
	return net.Hosts()[0], net.Hosts()[1], net.Hosts()[2]
}

func TestHangingPeerLeavesRoomForOtherQuestions(t *testing.T) {
	own, hangs, healthy := newHosts(t)
	const atOnce = 4
	defer Serve(own, "/test/1", atOnce, time.Hour, func(ctx context.Context, _ peer.ID, s io.ReadWriter) error {
		_, _ = io.WriteString(s, "yes")
		<-ctx.Done()
		return nil
	})()
	question := func(s io.ReadWriter) error {
		_, err := io.ReadFull(s, make([]byte, 3))
		return err
	}
	for range atOnce {
		_ = Peer(t.Context(), hangs, own.ID(), "/test/1", question)
	}
	if err := Peer(t.Context(), healthy, own.ID(), "/test/1", question); err != nil {
		t.Error(err)
	}
}

func TestHangingPeerDelaysNoChangeForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, hangs, _ := newHosts(t)
		changed := make(chan struct{}, 1)
		var told atomic.Int32
		go Spread(t.Context(), own, changed, func(ctx context.Context, p peer.ID) error {
			if p == hangs.ID() {
				<-ctx.Done()
			} else {
				told.Add(1)
			}
			return nil
		})
		for i := range int32(2 * exchangesAtOnce) {
			synctest.Wait()
			if told.Load() != i+1 {
				t.Fatalf("the healthy peer has not heard of change %d", i)
			}
			changed <- struct{}{}
		}
	})
}

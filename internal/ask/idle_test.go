package ask

import (
	"io"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/dht/hosttest"
)

func TestQuestionIsRepeatedIfItsConnectionWasClosedAsIdle(t *testing.T) {
	a, b := hosttest.Loopback(t), hosttest.Loopback(t)
	defer a.Close()
	defer b.Close()
	var first sync.Once
	b.SetStreamHandler("/test", func(s network.Stream) {
		defer s.Close()
		_, _ = io.CopyN(s, s, 1)
	})
	if err := a.Connect(t.Context(), peer.AddrInfo{ID: b.ID(), Addrs: b.Addrs()}); err != nil {
		t.Fatal(err)
	}
	err := Peer(t.Context(), a, b.ID(), "/test", func(s io.ReadWriter) error {
		first.Do(func() { _ = s.(network.Stream).Conn().CloseWithError(network.ConnGarbageCollected) })
		if _, err := s.Write([]byte{0}); err != nil {
			return err
		}
		_, err := io.ReadFull(s, make([]byte, 1))
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

package gossip

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestProtectionOfANeighbourEndsWithItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, quit := mesh(t, Config{Zone: "a"}, Config{Zone: "a"})
		defer quit()
		a, b := nodes[0], nodes[1]
		isProtected := func() bool { return a.host.ConnManager().IsProtected(b.host.ID(), "") }
		for range 2 {
			a.connect(t, b)
			time.Sleep(10 * time.Second)
			if !isProtected() {
				t.Fatal("a neighbour in gossip is not protected")
			}
			if err := a.host.Network().ClosePeer(b.host.ID()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			if isProtected() {
				t.Fatal("a peer that has disconnected is still protected")
			}
		}
	})
}

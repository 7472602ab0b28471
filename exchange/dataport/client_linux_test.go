package dataport

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"
)

// The control connection goes on working, so only the data port can notice.
func TestRequestLeavesAForgottenConnection(t *testing.T) {
	for name, line := range map[string]int{"a connection of its own": 0, "a line": 1} {
		t.Run(name, func(t *testing.T) {
			a, b := startNode(t, nil), startNode(t, nil)
			connect(t, a, b)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			ask := func() {
				resp, err := a.GetOn(ctx, b.host.ID(), line, unknown, nil)
				if err != nil {
					t.Fatal(err)
				}
				Discard(resp)
			}
			ask()
			if !a.Heard(netip.MustParseAddr("127.0.0.1"), time.Hour) || a.Heard(netip.MustParseAddr("127.0.0.2"), time.Hour) {
				t.Error("Heard does not go by the address of the connection")
			}
			b.conns.mu.Lock()
			for c := range b.conns.peers {
				testkit.Forget(t, c)
			}
			b.conns.mu.Unlock()
			ask()
		})
	}
}

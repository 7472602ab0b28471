package node

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/node/mesh/topology"
)

func TestWaitForMembers(t *testing.T) {
	connected, disconnected := topology.Member{Connected: true}, topology.Member{}
	for _, row := range []struct {
		name    string
		members func(age time.Duration) []topology.Member
		want    time.Duration
	}{
		{"no members", func(time.Duration) []topology.Member { return nil }, searchTimeout},
		{"known but not connected", func(time.Duration) []topology.Member { return []topology.Member{disconnected} }, searchTimeout},
		{"one connected at once", func(time.Duration) []topology.Member { return []topology.Member{connected} }, membersMinWait},
		{"all connected after a second", func(age time.Duration) []topology.Member {
			if age < time.Second {
				return nil
			}
			return []topology.Member{connected, connected}
		}, time.Second + membersMinWait},
		{"one never connects", func(time.Duration) []topology.Member { return []topology.Member{connected, disconnected} }, membersMaxWait},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				waitForMembers(t.Context(), func() []topology.Member { return row.members(time.Since(start)) })
				if d := time.Since(start); d < row.want || d > row.want+2*searchPoll {
					t.Errorf("returned after %v, want %v", d, row.want)
				}
			})
		})
	}
}

func TestOnlyMeasured(t *testing.T) {
	got := onlyMeasured([]topology.Member{{Connected: true}, {Connected: true, RTT: 1}, {RTT: 1}})
	if got[0].Connected || !got[1].Connected || got[2].Connected {
		t.Errorf("%+v", got)
	}
}

func TestClientsWaitForTheSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMeshSearch()
		ctx, cancel := context.WithTimeout(t.Context(), patience/2)
		defer cancel()
		if err := s.wait(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a client did not wait for the search: %v", err)
		}
		close(s.done)
		start := time.Now()
		if err := s.wait(t.Context()); err != nil || time.Since(start) != 0 {
			t.Fatalf("a client waits after the search ended: %v", err)
		}
	})
}

// All requests of a pull together wait for the search no longer than patience.
func TestClientsDoNotWaitForTheWholeSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMeshSearch()
		start := time.Now()
		for range 3 {
			if err := s.wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if d := time.Since(start); d != patience {
			t.Errorf("three requests waited %v, want %v", d, patience)
		}
	})
}

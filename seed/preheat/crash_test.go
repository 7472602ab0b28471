package preheat

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/meshd-project/meshd/seed/internal/crashes"
)

// kill stops a node, and leaves its files as they were while it ran.
func (s *testNode) kill(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(s.dir)); err != nil {
		t.Fatal(err)
	}
	s.stop()
	s.dir = dir
}

func TestJobIsGivenUpOnlyAfterCrashesInARow(t *testing.T) {
	stop := func(s *testNode, _ *testing.T) { s.stop() }
	for name, row := range map[string]struct {
		end    func(*testNode, *testing.T)
		times  int
		state  State
		reason string
	}{
		"clean restarts": {stop, 2 * crashes.Limit, Succeeded, ""},
		"few crashes":    {(*testNode).kill, crashes.Limit - 1, Succeeded, ""},
		"many crashes":   {(*testNode).kill, crashes.Limit, Failed, crashes.ErrTooMany.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOrigin(t)
				r.pushImage("app", "1", "one")
				n := startNodes(t, r, nodeSpec{"east", true})[0]
				n.blobs.hold = make(chan struct{})
				id := n.create(t, Request{Image: image(t, "app:1")}).ID
				for range row.times {
					synctest.Wait()
					row.end(n, t)
					n.start(t)
				}
				close(n.blobs.hold)
				for _, when := range []string{"at first", "after another restart"} {
					if j := n.await(t, id); j.State != row.state || j.Reason != row.reason {
						t.Errorf("%s: %s, %q", when, j.State, j.Reason)
					}
					n.stop()
					n.start(t)
				}
			})
		})
	}
}

package harness

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// SetLimits runs `meshd limits` for the node, with flags that change its rate limits, and returns
// the limits after the change, by name.
func (n *Node) SetLimits(t testing.TB, args ...string) map[string]string {
	t.Helper()
	out, err := n.Run(t, append([]string{"limits", "--json"}, args...)...)
	Must(t, err)
	var now map[string]string
	Must(t, json.Unmarshal([]byte(out), &now))
	return now
}

// PreheatJob is what a node says about a preheat under /v1/preheats/ID, as far as tests read it.
type PreheatJob struct {
	ID     uint64 `json:"id"`
	State  string `json:"state"`
	Reason string `json:"reason"`
	Bytes  int64  `json:"bytes"`
	Total  int64  `json:"total"`
	Nodes  []struct {
		State string `json:"state"`
	} `json:"nodes"`
}

// Command returns a meshd command, not yet started, that talks to this node. It uses the node's own
// program, because today's commands give the admin token to no node of an earlier release.
func (n *Node) Command(ctx context.Context, t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	return exec.CommandContext(ctx, cmp.Or(n.Binary, Meshd(t)), append(args, "--admin-addr", n.Admin(), "--data-dir", n.Dir)...)
}

// Run runs a meshd command that talks to this node and returns what it prints.
func (n *Node) Run(t testing.TB, args ...string) (string, error) {
	t.Helper()
	cmd := n.Command(context.Background(), t, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("meshd %s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

// Preheat runs `meshd preheat --wait` at this node and returns the finished job.
func (n *Node) Preheat(t testing.TB, args ...string) PreheatJob {
	t.Helper()
	out, err := n.Run(t, append([]string{"preheat", "--wait", "--json"}, args...)...)
	Must(t, err)
	var j PreheatJob
	Must(t, json.Unmarshal([]byte(out), &j))
	return j
}

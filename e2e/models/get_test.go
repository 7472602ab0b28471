package models

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// heldModel is a gated model whose hub stops in the middle of the weights until release is called.
type heldModel struct {
	node    *harness.Node
	hub     *hubtest.Hub
	files   model
	dir     string
	held    chan struct{} // closed when the hub has stopped
	release func()
}

func newHeldModel(t *testing.T) *heldModel {
	harness.SkipIfShort(t)
	mesh, h := prepareMesh(t)
	m := &heldModel{hub: h, files: newModel(31, 2, 2), dir: filepath.Join(t.TempDir(), "model"), held: make(chan struct{})}
	released, hold := make(chan struct{}), sync.OnceFunc(func() { close(m.held) })
	m.release = sync.OnceFunc(func() { close(released) })
	h.Distance = 0
	h.Sending = func(sent int64) {
		if sent > harness.MiB/2 {
			hold()
			<-released
		}
	}
	h.Add("models/org/model", hubtest.Repository{Gated: true, Tokens: []string{"good"}})
	h.Commit("models/org/model", "main", m.files)
	mesh.Start(t, harness.NodeIn("east"))
	t.Cleanup(m.release)
	m.node = mesh.Nodes[0]
	return m
}

// get starts `meshd get`, and returns the command and its messages.
func (m *heldModel) get(t *testing.T) (*exec.Cmd, *bufio.Reader) {
	cmd := m.node.GetCommand(t.Context(), t, "hf://org/model", "-o", m.dir, "--timeout", harness.ClientTimeout.String())
	cmd.Env = append(os.Environ(), "HF_TOKEN=good")
	messages, err := cmd.StderrPipe()
	harness.Must(t, err)
	harness.Must(t, cmd.Start())
	return cmd, bufio.NewReader(messages)
}

func (m *heldModel) awaitHold(t *testing.T) {
	select {
	case <-m.held:
	case <-time.After(harness.ClientTimeout):
		t.Fatal("nobody has requested the weights")
	}
}

// finish waits for a command to succeed, and checks the files.
func (m *heldModel) finish(cmd *exec.Cmd, messages io.Reader) error {
	text, _ := io.ReadAll(messages)
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%w\n%s", err, text)
	}
	for name, want := range m.files {
		if got, _ := os.ReadFile(filepath.Join(m.dir, name)); !bytes.Equal(got, want) {
			return fmt.Errorf("%s is missing or wrong", name)
		}
	}
	return nil
}

// Without its node, `meshd get` goes on at the hub that the node has used.
func TestGetOutlivesNode(t *testing.T) {
	for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "hanging": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newHeldModel(t)
			// Without this header the download would leave the test for the public hub.
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, endpointOf(m.node)+"/api/models/org/model", nil)
			harness.Must(t, err)
			req.Header.Set("Meshd-Hub", "1")
			resp, err := http.DefaultClient.Do(req)
			harness.Must(t, err)
			resp.Body.Close()
			if got := resp.Header.Get("Meshd-Hub"); got != m.hub.URL {
				t.Fatalf("the node names the hub %q", got)
			}
			cmd, messages := m.get(t)
			m.awaitHold(t)
			defer m.node.Kill()
			harness.Must(t, m.node.Cmd.Process.Signal(signal))
			m.release()
			harness.Must(t, m.finish(cmd, messages))
			if m.hub.Requests()["token"] > 0 {
				t.Error("the token went to the hub's storage")
			}
		})
	}
}

// Ranks that get a model into one directory wait for the first. If that one is killed, no directory
// appears, and another rank takes over.
func TestRanksGetOneModel(t *testing.T) {
	m := newHeldModel(t)
	first, _ := m.get(t)
	m.awaitHold(t)
	var others []func() error
	for range 7 {
		cmd, messages := m.get(t)
		if line, _ := messages.ReadString('\n'); !strings.Contains(line, "waiting for another process") {
			t.Fatalf("a rank says %q", line)
		}
		others = append(others, func() error { return m.finish(cmd, messages) })
	}
	harness.Must(t, first.Process.Kill())
	_ = first.Wait()
	if _, err := os.Stat(m.dir); err == nil {
		t.Error("half a model is visible")
	}
	m.release()
	harness.Concurrently(t, others...)
	if left, _ := filepath.Glob(m.dir + "?*"); len(left) > 0 {
		t.Errorf("left %q", left)
	}
}

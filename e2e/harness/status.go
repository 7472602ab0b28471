package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/netsim/testbed"
)

// Status is the part of /v1/status that tests read.
type Status = testbed.Status

// TryStatus reads /v1/status and returns an error if the node does not answer.
func (n *Node) TryStatus() (Status, error) {
	var s Status
	return s, GetJSON("http://"+n.Admin()+"/v1/status", &s)
}

// Status reads /v1/status. The test ends if that fails.
func (n *Node) Status(t testing.TB) Status {
	t.Helper()
	s, err := n.TryStatus()
	Must(t, err)
	return s
}

// GetWithToken reads a route of the admin API with the node's token, which shows private digests.
func (n *Node) GetWithToken(path string, into any) error {
	token, err := os.ReadFile(filepath.Join(n.Dir, "admin.token"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Admin()+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	resp, err := HTTPClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s of %s: %s", path, n.Name, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

// Metric returns the value that /metrics gives for a metric. The metric must have no labels.
func (n *Node) Metric(t testing.TB, name string) float64 {
	t.Helper()
	resp, err := HTTPClient.Get("http://" + n.Admin() + "/metrics")
	Must(t, err)
	defer resp.Body.Close()
	body := readAll(t, resp.Body)
	for line := range strings.Lines(body) {
		var v float64
		if _, err := fmt.Sscanf(line, name+" %g", &v); err == nil {
			return v
		}
	}
	t.Fatalf("/metrics of %s has no %s", n.Name, name)
	return 0
}

// Descriptors returns how many file descriptors the node's process has open.
func (n *Node) Descriptors(t testing.TB) int {
	t.Helper()
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Cmd.Process.Pid))
	Must(t, err)
	return len(entries)
}

// Files returns the sizes of the files in the node's blob store, by path.
func (n *Node) Files(t testing.TB) map[string]int64 {
	t.Helper()
	files := map[string]int64{}
	Must(t, filepath.WalkDir(filepath.Join(n.Dir, "blobs"), func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		files[path] = info.Size()
		return err
	}))
	return files
}

// MissingBlobs returns the blobs of an image that the node does not have completely.
func (n *Node) MissingBlobs(t testing.TB, img *Image) (missing []string) {
	t.Helper()
	var cache struct {
		Blobs []struct {
			Digest   string `json:"digest"`
			Complete bool   `json:"complete"`
		} `json:"blobs"`
	}
	Must(t, n.GetWithToken("/v1/cache", &cache))
	here := map[string]bool{}
	for _, b := range cache.Blobs {
		here[b.Digest] = here[b.Digest] || b.Complete
	}
	for _, b := range img.Blobs() {
		if !here[b.Digest.String()] {
			missing = append(missing, b.Digest.String())
		}
	}
	return missing
}

// WaitUntilHas waits until the node has all blobs of an image. A client gets its last byte earlier.
func (n *Node) WaitUntilHas(t testing.TB, img *Image) {
	t.Helper()
	n.WaitFor(t, "the image in the cache", time.Minute, func() error {
		if missing := n.MissingBlobs(t, img); len(missing) > 0 {
			return fmt.Errorf("it lacks %v", missing)
		}
		return nil
	})
}

// LieVerdicts are the reasons for a quarantine that prove that the peer lied: an honest node never
// causes them, not even on a slow machine.
var LieVerdicts = []string{"signed hashes proved wrong", "bytes do not match their attested hash", "protocol broken"}

// Quarantined returns the peers that the node avoids at present, with the reasons.
func (n *Node) Quarantined(t testing.TB) (out []struct{ Peer, Why string }) {
	t.Helper()
	var s struct {
		Quarantined []struct{ Peer, Why string }
	}
	Must(t, GetJSON("http://"+n.Admin()+"/v1/status", &s))
	return s.Quarantined
}

// PeersFoundLying returns the peers that the node avoids at present for one of LieVerdicts.
func (n *Node) PeersFoundLying(t testing.TB) (peers []string) {
	t.Helper()
	for _, q := range n.Quarantined(t) {
		if slices.Contains(LieVerdicts, q.Why) {
			peers = append(peers, q.Peer)
		}
	}
	return peers
}

func readAll(t testing.TB, r io.Reader) string {
	t.Helper()
	data, err := io.ReadAll(r)
	Must(t, err)
	return string(data)
}

package models

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// model is what a commit contains.
type model map[string][]byte

// newModel makes a model of several large files and some small ones. It depends only on seed.
func newModel(seed byte, large, small int) model {
	random := rand.NewChaCha8([32]byte{seed})
	m := make(model)
	for i := range large {
		data := make([]byte, (4+3*i)*harness.MiB+i)
		_, _ = random.Read(data)
		m[fmt.Sprintf("model-%05d-of-%05d.safetensors", i+1, large)] = data
	}
	for i := range small {
		m[fmt.Sprintf("config/%d.json", i)] = fmt.Appendf(nil, `{"seed": %d, "file": %d}`, seed, i)
	}
	return m
}

// newMesh starts a hub, and nodes that use it.
func newMesh(t testing.TB, specs ...harness.NodeSpec) (*harness.Mesh, *hubtest.Hub) {
	t.Helper()
	m, h := prepareMesh(t)
	m.Start(t, specs...)
	return m, h
}

// prepareMesh starts a hub, and returns a mesh without nodes.
func prepareMesh(t testing.TB) (*harness.Mesh, *hubtest.Hub) {
	t.Helper()
	h, err := hubtest.New()
	harness.Must(t, err)
	t.Cleanup(h.Close)
	n := harness.NewNetwork(t)
	return &harness.Mesh{Net: n, Origin: "http://" + n.Host(200) + ":5000", Dir: t.TempDir(), Flags: []string{"--registry", "huggingface.co=" + h.URL}}, h
}

// client asks a node as huggingface_hub does.
type client struct {
	endpoint string
	token    string
	direct   bool // the endpoint is the hub itself, which redirects
}

// endpointOf returns the HF_ENDPOINT that the manual recommends for a node.
func endpointOf(n *harness.Node) string { return "http://" + n.Mirror() }

// clientOf returns a client of a node. Its endpoint has the path /hf.
func clientOf(n *harness.Node, token string) client {
	return client{endpoint: endpointOf(n) + "/hf", token: token}
}

// do sends a request, and returns answers below 400. It follows redirects only for the content of a
// file at the hub itself.
func (c client) do(method, url, ranges string) (*http.Response, error) {
	req, err := http.NewRequest(method, url, nil)
	if err != nil {
		return nil, err
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if ranges != "" {
		req.Header.Set("Range", ranges)
	}
	req.Header.Set("Accept-Encoding", "identity")
	send := harness.HTTPClient.Transport.RoundTrip
	if c.direct && method == http.MethodGet {
		send = harness.HTTPClient.Do
	}
	resp, err := send(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= 400 {
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return nil, fmt.Errorf("%s %s: %s %s", method, url, resp.Status, body)
	}
	return resp, nil
}

func (c client) getJSON(path string, into any) error {
	_, err := c.getPage(c.endpoint+path, into)
	return err
}

// getPage reads an answer, and returns the URL of the next page if there is one.
func (c client) getPage(url string, into any) (next string, err error) {
	resp, err := c.do(http.MethodGet, url, "")
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	next, _, _ = strings.Cut(strings.TrimPrefix(resp.Header.Get("Link"), "<"), ">")
	return next, json.NewDecoder(resp.Body).Decode(into)
}

// snapshot downloads all files of a branch, eight at a time, and compares them with want.
func (c client) snapshot(id string, want model) error {
	var info struct{ SHA string }
	if err := c.getJSON("/api/models/"+id+"/revision/main", &info); err != nil {
		return err
	}
	var names []string
	for page := c.endpoint + "/api/models/" + id + "/tree/" + info.SHA + "?recursive=true&expand=false"; page != ""; {
		var listing []struct{ Type, Path string }
		next, err := c.getPage(page, &listing)
		if err != nil {
			return err
		}
		for _, e := range listing {
			if e.Type == "file" {
				names = append(names, e.Path)
			}
		}
		page = next
	}
	slices.Sort(names)
	if !slices.Equal(names, slices.Sorted(maps.Keys(want))) {
		return fmt.Errorf("files %v", names)
	}
	slots := make(chan struct{}, 8)
	var gets []func() error
	for _, name := range names {
		gets = append(gets, func() error {
			slots <- struct{}{}
			defer func() { <-slots }()
			return c.file(c.endpoint+"/"+id+"/resolve/"+info.SHA+"/"+name, want[name])
		})
	}
	return atOnce(gets...)
}

// ranges downloads a file as clients with many connections do: it asks for one byte to learn the
// size, and then for all parts at once.
func (c client) ranges(url string, want []byte) error {
	first, err := c.do(http.MethodGet, url, "bytes=0-0")
	if err != nil {
		return err
	}
	defer first.Body.Close()
	if size := fmt.Sprintf("bytes 0-0/%d", len(want)); first.Header.Get("Content-Range") != size {
		return fmt.Errorf("Content-Range %q, want %q", first.Header.Get("Content-Range"), size)
	}
	const part = harness.MiB
	var gets []func() error
	for off := 0; off < len(want); off += part {
		end := min(off+part, len(want))
		gets = append(gets, func() error {
			resp, err := c.do(http.MethodGet, url, fmt.Sprintf("bytes=%d-%d", off, end-1))
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			return harness.CheckBytes(url, resp.Body, want[off:end])
		})
	}
	return atOnce(gets...)
}

// atOnce calls functions at the same time and returns their errors.
func atOnce(fs ...func() error) error {
	done := make(chan error, len(fs))
	for _, f := range fs {
		go func() { done <- f() }()
	}
	var errs []error
	for range fs {
		errs = append(errs, <-done)
	}
	return errors.Join(errs...)
}

// file asks for the metadata of a file, downloads it and compares it with want.
func (c client) file(url string, want []byte) error {
	head, err := c.do(http.MethodHead, url, "")
	if err != nil {
		return err
	}
	head.Body.Close()
	if head.Header.Get("X-Repo-Commit") == "" || !c.direct && (head.ContentLength != int64(len(want)) || head.Header.Get("ETag") == "") {
		return fmt.Errorf("HEAD %s: %v", url, head.Header)
	}
	resp, err := c.do(http.MethodGet, url, "")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return harness.CheckBytes(url, resp.Body, want)
}

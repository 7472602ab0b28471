package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/seed/preheat"
)

// newHub starts a hub with the model org/model, which has a small and a large file.
func newHub(t *testing.T) (h *hubtest.Hub, commit string, files map[string][]byte) {
	t.Helper()
	h, err := hubtest.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	weights := make([]byte, 9<<20+7)
	_, _ = rand.NewChaCha8([32]byte{3}).Read(weights)
	files = map[string][]byte{"config.json": []byte(`{"model_type": "test"}`), "weights/model.safetensors": weights}
	h.Add("models/Org/Model", hubtest.Repository{})
	return h, h.Commit("models/Org/Model", "main", files), files
}

// hubConfigFor returns the configuration of a node that uses the hub h.
func hubConfigFor(t *testing.T, h *hubtest.Hub, key string) config.Config {
	c := testConfig(t, key)
	c.Origin.Registries = []origin.Registry{{Host: oci.ModelHub, URL: h.URL}}
	return c
}

// askHub sends a request for the hub to a node, with a token unless that is "". It follows no
// redirects.
func (n *testNode) askHub(t *testing.T, method, path, token string) (*http.Response, []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, n.mirrorURL("/hf"+path), nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	return resp, body
}

// TestHubFile gets files as the Python client does: HEAD by branch, a relative redirect to the
// commit, GET.
func TestHubFile(t *testing.T) {
	h, commit, files := newHub(t)
	n := launch(t, hubConfigFor(t, h, ""), nil)
	for name, content := range files {
		resp, _ := n.askHub(t, http.MethodHead, "/Org/Model/resolve/main/"+name, "")
		at := "/Org/Model/resolve/" + commit + "/" + name
		if resp.StatusCode != http.StatusTemporaryRedirect || resp.Header.Get("Location") != "/hf"+at {
			t.Errorf("%s: %d to %q", name, resp.StatusCode, resp.Header.Get("Location"))
		}
		resp, _ = n.askHub(t, http.MethodHead, at, "")
		if resp.StatusCode != http.StatusOK || resp.ContentLength != int64(len(content)) || resp.Header.Get("X-Repo-Commit") != commit || resp.Header.Get("X-Xet-Hash") != "" {
			t.Errorf("%s: %d %v", name, resp.StatusCode, resp.Header)
		}
		resp, body := n.askHub(t, http.MethodGet, at, "")
		if resp.StatusCode != http.StatusOK || !bytes.Equal(body, content) {
			t.Errorf("%s: %d, %d bytes", name, resp.StatusCode, len(body))
		}
		if sent := h.Sent(content); sent != int64(len(content)) {
			t.Errorf("%s: the hub sent %d of %d bytes", name, sent, len(content))
		}
	}
	var listing []struct{ Path string }
	resp, body := n.askHub(t, http.MethodGet, "/api/models/Org/Model/tree/"+commit+"?recursive=true", "")
	if err := json.Unmarshal(body, &listing); err != nil || fmt.Sprint(listing) != "[{config.json} {weights} {weights/model.safetensors}]" {
		t.Errorf("listing: %d %s, %v", resp.StatusCode, body, err)
	}
	if asked := h.Requests()["api"]; asked != 1 {
		t.Errorf("%d questions to the API, want 1", asked)
	}
	if p := n.pastPulls(t); len(p) != 1 || p[0].Image != "hf://Org/Model@main" || !p[0].Public || p[0].Bytes() < 9<<20 {
		t.Errorf("history of pulls: %+v", p)
	}
}

// TestPreheatModel: a preheat brings the selected files of a model to every node. Its clients then get
// them from there while the hub is away, and the cache has the model by name. A private model leaves the
// hub once too, and only clients that the hub has allowed get it.
func TestPreheatModel(t *testing.T) {
	t.Parallel()
	h, commit, files := newHub(t)
	private := map[string][]byte{"config.json": []byte(`{"model_type": "private"}`), "model.safetensors": bytes.Repeat([]byte("secret"), 1<<20)}
	h.Add("models/Org/Private", hubtest.Repository{Private: true, Tokens: []string{"owner", "reader"}})
	privateCommit := h.Commit("models/Org/Private", "main", private)
	c := hubConfigFor(t, h, newKey(t))
	first := launch(t, c, nil)
	c = hubConfigFor(t, h, c.P2P.MeshKey)
	c.P2P.Bootstrap = []string{first.peerAddr(t)}
	second := launch(t, c, nil)
	eventually(t, "two members", func() bool { return first.mesh.topology.Connected() == 1 && second.mesh.topology.Connected() == 1 })
	run := func(name string, r preheat.Request) preheat.Job {
		t.Helper()
		image, err := preheat.ParseImage(name, "")
		if err != nil {
			t.Fatal(err)
		}
		r.Image, r.Scope = image, preheat.ScopeAll
		job, err := first.preheat.jobs.Create(r)
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "the end of the preheat", func() bool {
			job, err = first.preheat.jobs.Get(t.Context(), job.ID)
			return err != nil || job.State.Ended()
		})
		if err != nil {
			t.Fatal(err)
		}
		return job
	}
	weights := files["weights/model.safetensors"]
	if job := run("hf://Org/Model", preheat.Request{Files: preheat.Patterns{Include: []string{"*.safetensors"}}}); job.State != preheat.Succeeded || job.Total != 2*int64(len(weights)) {
		t.Errorf("%+v", job)
	}
	if job := run("hf://Org/Model", preheat.Request{Files: preheat.Patterns{Include: []string{"*.gguf"}}}); job.State != preheat.Failed {
		t.Errorf("no file matches: %+v", job)
	}
	if job := run("hf://Org/Model", preheat.Request{}); job.State != preheat.Succeeded {
		t.Errorf("%+v", job)
	}
	if job := run("hf://Org/Private", preheat.Request{}); job.State != preheat.Failed || !strings.Contains(job.Reason, preheat.ErrDenied.Error()) {
		t.Errorf("private, without a token: %+v", job)
	}
	if job := run("hf://Org/Private", preheat.Request{Authorization: "Bearer owner"}); job.State != preheat.Succeeded || !job.Private {
		t.Errorf("private: %+v", job)
	}
	for name, content := range private {
		at := "/Org/Private/resolve/" + privateCommit + "/" + name
		if resp, body := second.askHub(t, http.MethodGet, at, "reader"); resp.StatusCode != http.StatusOK || !bytes.Equal(body, content) {
			t.Errorf("private %s: %d, %d bytes", name, resp.StatusCode, len(body))
		}
		if resp, _ := second.askHub(t, http.MethodGet, at, "stranger"); resp.StatusCode != http.StatusNotFound {
			t.Errorf("private %s for a stranger: %d", name, resp.StatusCode)
		}
	}
	h.SetStatus(http.StatusServiceUnavailable)
	for name, content := range files {
		if resp, body := second.askHub(t, http.MethodGet, "/Org/Model/resolve/"+commit+"/"+name, ""); resp.StatusCode != http.StatusOK || !bytes.Equal(body, content) {
			t.Errorf("%s: %d, %d bytes", name, resp.StatusCode, len(body))
		}
	}
	for _, content := range append(slices.Collect(maps.Values(files)), slices.Collect(maps.Values(private))...) {
		if sent := h.Sent(content); sent != int64(len(content)) {
			t.Errorf("the hub sent %d of %d bytes", sent, len(content))
		}
	}
	if _, body := get(t, first.adminURL("/v1/cache")); !strings.Contains(string(body), `"hf://Org/Model@main"`) || strings.Contains(string(body), "Org/Private") {
		t.Errorf("names in the cache: %s", body)
	}
	want := `meshd_client_model_bytes_total{model="hf://Org/Model"}`
	if _, body := get(t, second.adminURL("/metrics")); !strings.Contains(string(body), want) || strings.Contains(string(body), "Org/Private") {
		t.Errorf("the metrics lack %s", want)
	}
}

// TestPreheatFromManyFiles: all nodes get the selected file of a dataset that has very many.
func TestPreheatFromManyFiles(t *testing.T) {
	t.Parallel()
	h, _, _ := newHub(t)
	h.PageSize = 5000
	files := map[string][]byte{}
	for i := range 20_000 {
		files[fmt.Sprintf("train/%05d.json", i)] = fmt.Appendf(nil, "file %d", i)
	}
	h.Add("datasets/org/set", hubtest.Repository{})
	commit := h.Commit("datasets/org/set", "main", files)
	c := hubConfigFor(t, h, newKey(t))
	first := launch(t, c, nil)
	c = hubConfigFor(t, h, c.P2P.MeshKey)
	c.P2P.Bootstrap = []string{first.peerAddr(t)}
	second := launch(t, c, nil)
	eventually(t, "two members", func() bool { return first.mesh.topology.Connected() == 1 && second.mesh.topology.Connected() == 1 })
	image, err := preheat.ParseImage("hf://datasets/org/set", "")
	if err != nil {
		t.Fatal(err)
	}
	if all, err := first.preheat.jobs.Resolve(t.Context(), preheat.Request{Image: image}); err != nil || len(all.Layers) != len(files) {
		t.Errorf("%d files, want %d (%v)", len(all.Layers), len(files), err)
	}
	job, err := first.preheat.jobs.Create(preheat.Request{Image: image, Scope: preheat.ScopeAll, Files: preheat.Patterns{Include: []string{"*/19999.json"}}})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of the preheat", func() bool {
		job, err = first.preheat.jobs.Get(t.Context(), job.ID)
		return err != nil || job.State.Ended()
	})
	if err != nil || job.State != preheat.Succeeded {
		t.Errorf("%+v, %v", job, err)
	}
	h.SetStatus(http.StatusServiceUnavailable)
	if resp, body := second.askHub(t, http.MethodGet, "/datasets/org/set/resolve/"+commit+"/train/19999.json", ""); string(body) != "file 19999" {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
}

// TestModelsAddrHasOnlyModels: whoever reaches --models-addr gets models, and neither images nor the
// proxy.
func TestModelsAddrHasOnlyModels(t *testing.T) {
	h, commit, files := newHub(t)
	c := hubConfigFor(t, h, "")
	c.Mirror.ModelsAddr = "127.0.0.1:0"
	n := launch(t, c, nil)
	at := "http://" + n.listeners.models.Addr().String()
	if status, body := get(t, at+"/hf/Org/Model/resolve/"+commit+"/config.json"); status != http.StatusOK || !bytes.Equal(body, files["config.json"]) {
		t.Errorf("model: %d %s", status, body)
	}
	for _, path := range []string{"/v2/", "/v2/library/alpine/manifests/latest", "/mesh/http://127.0.0.1/", "/"} {
		if status, _ := get(t, at+path); status != http.StatusNotFound {
			t.Errorf("%s: %d, want 404", path, status)
		}
	}
	proxied := &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { return url.Parse(at) }}
	defer proxied.CloseIdleConnections()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://files.example/hf/x", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := proxied.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusNotFound {
		t.Errorf("proxy request: %d, want 404", resp.StatusCode)
	}
}

package bench

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	specs "github.com/opencontainers/image-spec/specs-go"
	oci "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// rigRegistry is the registry's name for `meshd get` and the proxy. It cannot be resolved, so no
// request gets around the node.
const rigRegistry = "registry.invalid"

// rig has what a job runs on: nodes, nginx as a caching proxy, and their origins in this process.
type rig struct {
	b        *testing.B
	registry *origintest.Registry
	hub      *hubtest.Hub
	origin   string   // URL of the registry, which also serves files and takes pushes
	files    sync.Map // content by path
	nodes    []*harness.Node
	names    int // how many images, models and files have been made

	meshd, nginx       server
	meshdTLS, nginxTLS server

	ours, reference []cost // one for each round
}

func startRig(b *testing.B, nodes int) *rig {
	harness.NeedPrograms(b, "nginx")
	g := &rig{b: b, registry: origintest.New()}
	origin := httptest.NewServer(http.HandlerFunc(g.serveOrigin))
	b.Cleanup(origin.Close)
	g.origin = origin.URL

	var err error
	g.hub, err = hubtest.New()
	harness.Must(b, err)
	b.Cleanup(g.hub.Close)
	g.hub.Distance, g.hub.Line = 0, nil
	g.hub.Large, g.hub.PageSize = harness.MiB, 1000
	g.hub.Limit(1<<30, time.Hour)

	n := harness.NewNetwork(b)
	g.startNodes(n, nodes)
	g.startNginx(n.Host(210))
	return g
}

func (g *rig) startNodes(n harness.Network, count int) {
	m := &harness.Mesh{Net: n, Origin: g.origin, Dir: g.b.TempDir(), Env: harness.IgnoreHost(g.b), Flags: []string{
		"--registry", rigRegistry + "=" + g.origin, "--registry", "huggingface.co=" + g.hub.URL,
		"--gateway-allow", strings.TrimPrefix(g.origin, "http://"), "--scrub-rate", "0",
	}}
	m.Start(g.b, slices.Repeat([]harness.NodeSpec{harness.NodeIn("bench")}, count)...)
	g.nodes = m.Nodes
	first := m.Nodes[0]
	g.meshd = server{url: "http://" + first.Mirror(), client: g.client("", nil)}
	for _, node := range m.Nodes {
		g.meshd.processes = append(g.meshd.processes, node.Process)
	}
	proxy := http.ProxyURL(&url.URL{Scheme: "http", Host: first.Mirror()})
	g.meshdTLS = server{"https://" + rigRegistry, g.client(filepath.Join(first.Dir, "ca.crt"), proxy), g.meshd.processes}
}

// nginx has the paths of a node. It caches all that never changes, and files.
const rigNginx = `daemon off; master_process off; user root; pid pid; error_log stderr;
events { worker_connections 8192; }
http {
	access_log off; sendfile on; keepalive_requests 1000000; client_max_body_size 0;
	client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
	proxy_http_version 1.1; proxy_set_header Connection ""; proxy_request_buffering off;
	proxy_cache_path cache keys_zone=all:16m use_temp_path=off; proxy_cache_valid 200 307 1h;
	proxy_buffers 8 256k; proxy_buffer_size 256k;
	upstream origin { server %[2]s; keepalive 64; }
	upstream hub { server %[3]s; keepalive 64; }
	server {
		listen %[1]s:8080 backlog=4096; listen %[1]s:8443 ssl; ssl_certificate %[4]s; ssl_certificate_key %[5]s;
		location / { proxy_pass http://origin; }
		location ~ /sha256:|^/mesh/ { proxy_pass http://origin; proxy_cache all; }
		location /hf/ { proxy_pass http://hub/; proxy_cache all; }
		location /api/ { proxy_pass http://hub; proxy_cache all; }
	}
}
`

func (g *rig) startNginx(host string) {
	dir := g.b.TempDir()
	ca, cert, key := harness.NewCertificate(g.b, dir, host)
	config := filepath.Join(dir, "nginx.conf")
	text := fmt.Appendf(nil, rigNginx, host, strings.TrimPrefix(g.origin, "http://"), strings.TrimPrefix(g.hub.URL, "http://"), cert, key)
	harness.Must(g.b, os.WriteFile(config, text, 0o600))
	p := harness.StartProcess(g.b, "nginx", exec.Command("nginx", "-e", "stderr", "-p", dir, "-c", config))
	g.nginx = server{"http://" + host + ":8080", g.client("", nil), []*harness.Process{p}}
	g.nginxTLS = server{"https://" + host + ":8443", g.client(ca, nil), g.nginx.processes}
	p.WaitFor(g.b, "a response", 10*time.Second, func() error { return g.nginx.head("/v2/") })
}

// client returns a client that keeps its connections open. It trusts the certificate in the file
// ca, if that is set.
func (g *rig) client(ca string, proxy func(*http.Request) (*url.URL, error)) *http.Client {
	t := &http.Transport{MaxIdleConnsPerHost: 1000, DisableCompression: true, Proxy: proxy}
	g.b.Cleanup(t.CloseIdleConnections)
	if ca != "" {
		pem, err := os.ReadFile(ca)
		harness.Must(g.b, err)
		t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem)
	}
	return &http.Client{Transport: t, Timeout: harness.ClientTimeout}
}

// serveOrigin serves files and the registry. It discards what is pushed.
func (g *rig) serveOrigin(w http.ResponseWriter, r *http.Request) {
	data, isFile := g.files.Load(filepath.Base(r.URL.Path))
	switch {
	case isFile:
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, r, "file.bin", time.Time{}, strings.NewReader(data.(string)))
	case r.URL.Path == "/v2/":
	case r.Method == http.MethodPost:
		w.Header().Set("Location", r.URL.Path+"upload")
		w.WriteHeader(http.StatusAccepted)
	case r.Method == http.MethodPut:
		_, _ = io.Copy(io.Discard, r.Body) // a client that fails sees the error itself
		w.Header().Set("Docker-Content-Digest", r.URL.Query().Get("digest"))
		w.WriteHeader(http.StatusCreated)
	default:
		g.registry.ServeHTTP(w, r)
	}
}

// resource is a path at a node or nginx, and the size of its content.
type resource struct {
	path string
	size int64
}

// rigImage is an image with the tag v1.
type rigImage struct {
	repo     string
	manifest resource
	blobs    []resource // the configuration comes last
}

func (i rigImage) tag() string { return "/v2/" + i.repo + "/manifests/v1" }
func (i rigImage) ref() string { return rigRegistry + "/" + i.repo + ":v1" }

func (g *rig) newName() string {
	g.names++
	return fmt.Sprint("rig/n", g.names)
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.Read(data) // it never fails
	return data
}

// newImages puts images with random layers of size bytes into the registry.
func (g *rig) newImages(count, layers, size int) []rigImage {
	images := make([]rigImage, count)
	for i := range images {
		images[i] = g.newImage(layers, size)
	}
	return images
}

func (g *rig) newImage(layers, size int) rigImage {
	img := rigImage{repo: g.newName()}
	add := func(mediaType string, data []byte) oci.Descriptor {
		d := oci.Descriptor{MediaType: mediaType, Digest: g.registry.PushBlob(data), Size: int64(len(data))}
		img.blobs = append(img.blobs, resource{"/v2/" + img.repo + "/blobs/" + d.Digest.String(), d.Size})
		return d
	}
	m := oci.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: oci.MediaTypeImageManifest}
	for range layers {
		m.Layers = append(m.Layers, add(oci.MediaTypeImageLayerGzip, randomBytes(size)))
	}
	m.Config = add(oci.MediaTypeImageConfig, fmt.Appendf(nil, `{"os":"linux","architecture":%q,"author":%q}`, runtime.GOARCH, img.repo))
	data, err := json.Marshal(m)
	harness.Must(g.b, err)
	d := g.registry.PushManifest(img.repo, "v1", m.MediaType, data)
	img.manifest = resource{"/v2/" + img.repo + "/manifests/" + d.String(), int64(len(data))}
	return img
}

// newModel puts a model with tiny files into the hub. The paths are those at the hub.
func (g *rig) newModel(count int) (name string, files []resource) {
	name = g.newName()
	content := map[string][]byte{}
	for i := range count {
		content[fmt.Sprintf("data/%05d.json", i)] = randomBytes(tiny)
	}
	g.hub.Add("models/"+name, hubtest.Repository{})
	commit := g.hub.Commit("models/"+name, "main", content)
	for file := range content {
		files = append(files, resource{"/" + name + "/resolve/" + commit + "/" + file, tiny})
	}
	return name, files
}

// newFiles puts random files on the file server. The paths are those at the gateway.
func (g *rig) newFiles(count, size int) []resource {
	files := make([]resource, count)
	for i := range files {
		name := g.newName()
		g.files.Store(filepath.Base(name), string(randomBytes(size)))
		files[i] = resource{"/mesh/" + g.origin + "/" + name, int64(size)}
	}
	return files
}

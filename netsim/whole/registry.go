package whole

import (
	"bytes"
	"fmt"
	"net/http"
	"path"
	"sync"
	"sync/atomic"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/netsim/whole/memnet"
)

const (
	registryName = "registry.test"
	registryPort = ":5000"
)

// registry serves public images from memory, and counts what it sends.
type registry struct {
	host    *memnet.Host
	content map[string]blob // by tag and by digest

	blobBytes, blobRequests     atomic.Int64
	manifestGets, manifestHeads atomic.Int64

	mu      sync.Mutex // guards outages, and is held while the port opens or closes
	outages int        // that are in effect
}

func newRegistry(host *memnet.Host, images []*image) *registry {
	r := &registry{host: host, content: make(map[string]blob)}
	for _, img := range images {
		r.content[img.tag] = img.manifest
		r.content[img.manifest.digest.String()] = img.manifest
		for _, b := range img.blobs {
			r.content[b.digest.String()] = b
		}
	}
	return r
}

func (r *registry) url() string { return "http://" + r.host.IP().String() + registryPort }

// listen serves clients until the host closes its ports.
func (r *registry) listen() error {
	socket, err := r.host.Listen(registryPort)
	if err != nil {
		return fmt.Errorf("start the registry: %w", err)
	}
	go http.Serve(socket, r) //nolint:errcheck // it ends when the port closes
	return nil
}

// beginOutage closes all connections, and refuses new ones until endOutage.
func (r *registry) beginOutage() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outages++
	r.host.CloseAll()
}

func (r *registry) endOutage() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outages--
	if r.outages > 0 {
		return nil
	}
	return r.listen()
}

// ServeHTTP implements http.Handler.
func (r *registry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.URL.Path == "/v2/" {
		return
	}
	b, found := r.content[path.Base(req.URL.Path)]
	kind := path.Base(path.Dir(req.URL.Path))
	switch {
	case found && kind == "manifests":
		w.Header().Set("Content-Type", v1.MediaTypeImageManifest)
		if req.Method == http.MethodGet {
			r.manifestGets.Add(1)
		} else {
			r.manifestHeads.Add(1)
		}
	case found && kind == "blobs":
		w.Header().Set("Content-Type", "application/octet-stream")
		if req.Method == http.MethodGet {
			r.blobRequests.Add(1)
		}
		w = countingWriter{w, &r.blobBytes}
	default:
		w.WriteHeader(http.StatusNotFound)
		return
	}
	w.Header().Set("Docker-Content-Digest", b.digest.String())
	http.ServeContent(w, req, "", time.Time{}, bytes.NewReader(b.data))
}

// countingWriter counts the bytes of a body.
type countingWriter struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

// Write implements io.Writer.
func (w countingWriter) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p)
	w.bytes.Add(int64(n))
	return n, err
}

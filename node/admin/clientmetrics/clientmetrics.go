// Package clientmetrics measures for Prometheus how long container clients wait, and why their
// requests fail.
package clientmetrics

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/felixge/httpsnoop"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meshd-project/meshd/mirror/hub"
)

// Metrics has the metrics of all clients of a node. It is a prometheus.Collector.
type Metrics struct {
	*prometheus.Registry

	firstByte *prometheus.HistogramVec
	duration  *prometheus.HistogramVec
	errors    *prometheus.CounterVec
	models    *prometheus.CounterVec

	mu    sync.Mutex
	names map[string]bool // of the models that have a time series of their own
}

// maxModels is how many models have a time series of their own.
const maxModels = 100

// New returns Metrics without any measurement.
func New() *Metrics {
	kind, all := []string{"kind"}, prometheus.NewRegistry()
	add := promauto.With(all)
	return &Metrics{
		Registry: all,
		firstByte: add.NewHistogramVec(prometheus.HistogramOpts{
			Name: "meshd_client_first_byte_seconds", Help: "Time from the request of a client for a blob, a manifest or a file of a model to the first byte of it.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 9), // 1 ms to 65 s
		}, kind),
		duration: add.NewHistogramVec(prometheus.HistogramOpts{
			Name: "meshd_client_pull_seconds", Help: "Time from the request of a client for a blob, a manifest or a file of a model to its last byte.",
			Buckets: prometheus.ExponentialBuckets(0.004, 4, 10), // 4 ms to 17 min
		}, kind),
		errors: add.NewCounterVec(prometheus.CounterOpts{
			Name: "meshd_client_errors_total",
			Help: "Requests of clients for blobs, manifests and files of models that failed, by cause: denied, not_found, invalid, rate_limited, registry, overloaded, node, or aborted after the first byte.",
		}, []string{"kind", "cause"}),
		models: add.NewCounterVec(prometheus.CounterOpts{
			Name: "meshd_client_model_bytes_total",
			Help: "Bytes of models and datasets sent to local clients: by name for the first 100 public ones, all others under other.",
		}, []string{"model"}),
		names: make(map[string]bool),
	}
}

// modelLabel returns the label for a model, of which there is a bounded number.
func (m *Metrics) modelLabel(name string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if name == "" || !m.names[name] && len(m.names) == maxModels {
		return "other"
	}
	m.names[name] = true
	return name
}

// kindOf returns blob, manifest or model (for a file of one) for a request that pulls one, else "".
// A request to a proxy pulls nothing itself.
func kindOf(r *http.Request) string {
	switch {
	case r.Method != http.MethodGet || r.URL.Host != "":
		return ""
	case strings.Contains(r.URL.Path, "/resolve/") && hub.Match(r):
		return "model"
	case !strings.HasPrefix(r.URL.Path, "/v2/"):
		return ""
	case strings.Contains(r.URL.Path, "/blobs/"):
		return "blob"
	case strings.Contains(r.URL.Path, "/manifests/"):
		return "manifest"
	}
	return ""
}

// Answer is what a client has got for a request.
type Answer struct {
	Status   int
	Bytes    int64
	Complete bool // the handler has returned, and not cut the answer off

	RegistryDown bool // Status is a 503 of the registry, not of this node

	begun     time.Time
	firstByte time.Duration // 0 until then
}

// Watch returns a writer that notes in an Answer what goes to w. It has the same methods as w.
func Watch(w http.ResponseWriter) (http.ResponseWriter, *Answer) {
	a := &Answer{begun: time.Now(), Status: http.StatusOK}
	wrote := func() {
		if a.firstByte == 0 {
			a.firstByte = time.Since(a.begun)
		}
	}
	return httpsnoop.Wrap(w, httpsnoop.Hooks{
		WriteHeader: func(next httpsnoop.WriteHeaderFunc) httpsnoop.WriteHeaderFunc {
			return func(status int) {
				a.Status = status
				next(status)
			}
		},
		Write: func(next httpsnoop.WriteFunc) httpsnoop.WriteFunc {
			return func(b []byte) (int, error) {
				wrote()
				n, err := next(b)
				a.Bytes += int64(n)
				return n, err
			}
		},
		ReadFrom: func(next httpsnoop.ReadFromFunc) httpsnoop.ReadFromFunc {
			return func(from io.Reader) (int64, error) {
				wrote()
				n, err := next(from)
				a.Bytes += n
				return n, err
			}
		},
	}), a
}

// Add counts the answer to a request, if that pulls something. model is the name of the model that
// it is for, "" if not everybody may know it.
func (m *Metrics) Add(r *http.Request, a *Answer, model string) {
	kind := kindOf(r)
	if kind == "model" && a.Bytes > 0 && a.Status < http.StatusMultipleChoices {
		m.models.WithLabelValues(m.modelLabel(model)).Add(float64(a.Bytes))
	}
	switch {
	case kind == "":
		return
	case a.Status == http.StatusUnauthorized && r.Header.Get("Authorization") == "":
		return // every login begins with this answer
	case kind == "model" && a.Status/100 == 3:
		return // from the branch to the commit
	case a.Status >= http.StatusBadRequest:
		m.errors.WithLabelValues(kind, a.cause()).Inc()
		return
	case !a.Complete:
		m.errors.WithLabelValues(kind, "aborted").Inc()
	default:
		m.duration.WithLabelValues(kind).Observe(time.Since(a.begun).Seconds())
	}
	if a.firstByte > 0 {
		m.firstByte.WithLabelValues(kind).Observe(a.firstByte.Seconds())
	}
}

// cause returns the label for an answer that is an error.
func (a *Answer) cause() string {
	switch a.Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return "denied"
	case http.StatusNotFound:
		return "not_found"
	case http.StatusTooManyRequests:
		return "rate_limited"
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		return "registry"
	case http.StatusServiceUnavailable:
		if a.RegistryDown {
			return "registry"
		}
		return "overloaded"
	}
	if a.Status < http.StatusInternalServerError {
		return "invalid"
	}
	return "node"
}

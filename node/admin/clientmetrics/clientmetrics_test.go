package clientmetrics

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestMetrics(t *testing.T) {
	m := New()
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w, a := Watch(w)
		defer func() { m.Add(r, a, "") }()
		status, _ := strconv.Atoi(r.URL.Query().Get("status"))
		w.WriteHeader(status)
		w.Write([]byte("body")) //nolint:errcheck
		if r.URL.Query().Has("abort") {
			panic(http.ErrAbortHandler)
		}
		a.Complete = true
	})
	server := httptest.NewServer(h)
	defer server.Close()
	for _, row := range []struct{ method, path, authorization string }{
		{"GET", "/v2/a/blobs/sha256:1?status=200", ""},
		{"GET", "/v2/a/blobs/sha256:1?status=206", ""},
		{"GET", "/v2/a/blobs/sha256:1?status=200&abort", ""},
		{"GET", "/v2/a/manifests/latest?status=200", ""},
		{"GET", "/v2/a/manifests/latest?status=401", ""}, // the beginning of a login
		{"GET", "/v2/a/manifests/latest?status=401", "Bearer old"},
		{"GET", "/v2/a/manifests/latest?status=502", ""},
		{"GET", "/v2/a/manifests/latest?status=418", ""},
		{"GET", "/v2/a/manifests/latest?status=500", ""},
		{"HEAD", "/v2/a/manifests/latest?status=404", ""}, // a client that asks whether there is one
		{"GET", "/v2/a/tags/list?status=404", ""},
	} {
		req, err := http.NewRequestWithContext(t.Context(), row.method, server.URL+row.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", row.authorization)
		req.Close = true // the client would repeat a request that is aborted on a reused connection
		if resp, err := http.DefaultClient.Do(req); err == nil {
			resp.Body.Close()
		}
	}
	server.Close() // waits for the handlers

	r := prometheus.NewRegistry()
	r.MustRegister(m)
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, metric := range f.GetMetric() {
			var labels []string
			for _, l := range metric.GetLabel() {
				labels = append(labels, l.GetValue())
			}
			key := f.GetName() + " " + strings.Join(labels, " ")
			got[key] = metric.GetCounter().GetValue() + float64(metric.GetHistogram().GetSampleCount())
		}
	}
	for key, want := range map[string]float64{
		"meshd_client_first_byte_seconds blob":        3,
		"meshd_client_first_byte_seconds manifest":    1,
		"meshd_client_pull_seconds blob":              2,
		"meshd_client_pull_seconds manifest":          1,
		"meshd_client_errors_total aborted blob":      1,
		"meshd_client_errors_total denied manifest":   1,
		"meshd_client_errors_total registry manifest": 1,
		"meshd_client_errors_total invalid manifest":  1,
		"meshd_client_errors_total node manifest":     1,
	} {
		if got[key] != want {
			t.Errorf("%s = %v, want %v", key, got[key], want)
		}
		delete(got, key)
	}
	if len(got) > 0 {
		t.Errorf("there are also %v", got)
	}
}

// Private models have no name in the metrics, and public ones only while there are few.
func TestModelNames(t *testing.T) {
	m := New()
	get := func(name string) {
		w, a := Watch(httptest.NewRecorder())
		w.Write([]byte("file")) //nolint:errcheck
		m.Add(httptest.NewRequest(http.MethodGet, "/org/m/resolve/main/x", nil), a, name)
	}
	get("") // private
	for i := range maxModels + 5 {
		get(fmt.Sprint("hf://org/m", i))
		get("hf://org/m0")
	}
	if n := testutil.CollectAndCount(m.models); n != maxModels+1 {
		t.Errorf("%d lines", n)
	}
	if other := testutil.ToFloat64(m.models.WithLabelValues("other")); other != 6*4 {
		t.Errorf("%v bytes of others", other)
	}
}

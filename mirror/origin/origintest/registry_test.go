package origintest

import (
	"bytes"
	"io"
	"net/http"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// get sends a GET for a path, with headers given as pairs of name and value. The returned body is
// nil if it was cut off.
func get(t *testing.T, r *Registry, path string, header ...string) (*http.Response, []byte) {
	t.Helper()
	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.URL+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		q.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return resp, nil
	}
	return resp, body
}

func TestImage(t *testing.T) {
	r := Start(t)
	img, err := random.Image(1000, 2)
	if err != nil {
		t.Fatal(err)
	}
	r.PushImage(t, "team/app", "v1", img)
	if c := r.Sent(Blobs); c != (Count{}) {
		t.Errorf("a push counts as %+v", c)
	}
	ref, err := name.NewTag(r.URL[len("http://"):]+"/team/app:v1", name.Insecure)
	if err != nil {
		t.Fatal(err)
	}
	pulled, err := remote.Image(ref)
	if err != nil {
		t.Fatal(err)
	}
	want, _ := img.Digest()
	if got, err := pulled.Digest(); err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
	if c := r.Sent(Manifests); c.Gets != 1 || c.Bytes == 0 {
		t.Errorf("manifests: %+v", c)
	}
}

func TestLogin(t *testing.T) {
	r := Start(t)
	path := "blobs/" + r.PushBlob([]byte("secret")).String()
	r.RequireLogin("team/", "Basic eDp5")
	for _, row := range []struct {
		repository, authorization string
		status                    int
	}{
		{"team/app", "", 401},
		{"team/app", "Basic wrong", 401},
		{"team/app", "Basic eDp5", 200},
		{"open/app", "", 200},
	} {
		if resp, _ := get(t, r, "/v2/"+row.repository+"/"+path, "Authorization", row.authorization); resp.StatusCode != row.status {
			t.Errorf("%s with %q: %s", row.repository, row.authorization, resp.Status)
		}
	}
	if c := r.Sent(Blobs); c != (Count{Gets: 2, Bytes: 12}) {
		t.Errorf("counted %+v", c)
	}
}

func TestRegistryFaults(t *testing.T) {
	data := bytes.Repeat([]byte("0123456789"), 10_000)
	released := make(chan struct{})
	close(released)
	for _, row := range []struct {
		name   string
		hook   Hook
		status int
		body   []byte
		sent   int64
	}{
		{"none", nil, 206, data[10:20], 10},
		{"no ranges", NoRanges, 200, data, 100_000},
		{"wrong bytes", Corrupt, 206, []byte("0123446789"), 10},
		{"held", Hold(released), 206, data[10:20], 10},
		{"cut", Cut(4), 206, nil, 4},
		{"odd header", EditHeader(func(h http.Header) { h.Set("Content-Range", "bytes 1-0/*") }), 206, data[10:20], 10},
		{"status", Status(503), 503, []byte{}, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := Start(t)
			path := "/v2/a/blobs/" + r.PushBlob(data).String()
			r.Intercept(Blobs, row.hook)
			resp, body := get(t, r, path, "Range", "bytes=10-19")
			if resp.StatusCode != row.status || !bytes.Equal(body, row.body) || (body == nil) != (row.body == nil) {
				t.Errorf("%s, %d bytes: %.20q", resp.Status, len(body), body)
			}
			if c := r.Sent(Blobs); c != (Count{Gets: 1, Bytes: row.sent}) {
				t.Errorf("counted %+v", c)
			}
		})
	}
}

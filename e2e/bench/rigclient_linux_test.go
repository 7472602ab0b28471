package bench

import (
	"bytes"
	"fmt"
	"io"
	"net/http"

	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/e2e/harness"
)

// server is one side of a comparison. Its methods send the requests of real clients.
type server struct {
	url       string
	client    *http.Client
	processes []*harness.Process // whose CPU time counts
}

// send sends a request and discards the body of the response, which must have size bytes unless
// size is negative.
func (s server) send(method, url string, body []byte, size int64) (*http.Response, error) {
	req, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", oci.MediaTypeImageIndex+", "+oci.MediaTypeImageManifest)
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	n, err := io.Copy(io.Discard, resp.Body)
	if err == nil && (resp.StatusCode >= http.StatusMultipleChoices || size >= 0 && n != size) {
		err = fmt.Errorf("%s %s: %s with %d bytes", method, url, resp.Status, n)
	}
	return resp, err
}

func (s server) head(path string) error {
	_, err := s.send(http.MethodHead, s.url+path, nil, 0)
	return err
}

func (s server) get(r resource) error {
	_, err := s.send(http.MethodGet, s.url+r.path, nil, r.size)
	return err
}

// pull pulls an image as containerd does, with three blobs at a time.
func (s server) pull(img rigImage) error {
	if err := s.head(img.tag()); err != nil {
		return err
	}
	if err := s.get(img.manifest); err != nil {
		return err
	}
	return each(3, img.blobs, s.get)
}

// push uploads a blob in one piece.
func (s server) push(data []byte, d digest.Digest) error {
	resp, err := s.send(http.MethodPost, s.url+"/v2/rig/pushed/blobs/uploads/", nil, -1)
	if err != nil {
		return err
	}
	to, err := resp.Location()
	if err != nil {
		return err
	}
	query := to.Query()
	query.Set("digest", d.String())
	to.RawQuery = query.Encode()
	_, err = s.send(http.MethodPut, to.String(), data, -1)
	return err
}

// download gets the files of a model as huggingface_hub does: on eight connections, with a HEAD
// and then a GET from where the HEAD has led. prefix is the path of the hub at the server.
func (s server) download(prefix string, files []resource) error {
	return each(8, files, func(f resource) error {
		resp, err := s.send(http.MethodHead, s.url+prefix+f.path, nil, 0)
		if err == nil {
			_, err = s.send(http.MethodGet, resp.Request.URL.String(), nil, f.size)
		}
		return err
	})
}

// each calls do for all items, width of them at a time.
func each[T any](width int, items []T, do func(T) error) error {
	var g errgroup.Group
	g.SetLimit(width)
	for _, item := range items {
		g.Go(func() error { return do(item) })
	}
	return g.Wait()
}

// repeat calls do count times, or until it fails.
func repeat(count int, do func() error) (err error) {
	for i := 0; i < count && err == nil; i++ {
		err = do()
	}
	return err
}

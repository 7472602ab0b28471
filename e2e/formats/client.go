package formats

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Pull gets the image from the node at a URL, with the credentials if it is private, and checks all
// bytes. Of an image that is Begun, it gets only the beginning of the layer.
func (i Image) Pull(ctx context.Context, node string) error {
	header := http.Header{"Accept": {oci.AcceptAll}}
	if i.Private {
		header.Set("Authorization", Authorization)
	}
	url := func(kind, reference string) string {
		return fmt.Sprintf("%s/v2/%s/%s/%s?ns=%s", node, i.Repository, kind, reference, i.Registry)
	}
	top := "1"
	if i.Arrival == PulledByDigest {
		top = digest.FromBytes(i.Index()).String()
	}
	if err := expect(ctx, url("manifests", top), header, i.Index()); err != nil {
		return err
	}
	if err := expect(ctx, url("manifests", digest.FromBytes(i.Manifest()).String()), header, i.Manifest()); err != nil {
		return err
	}
	for _, blob := range i.Blobs() {
		at := url("blobs", digest.FromBytes(blob).String())
		if i.Arrival == Begun && len(blob) > BegunBytes {
			header.Set("Range", fmt.Sprintf("bytes=0-%d", BegunBytes-1))
			blob = blob[:BegunBytes]
		}
		if err := expect(ctx, at, header, blob); err != nil {
			return err
		}
	}
	return nil
}

// Pull gets the model from the node at a URL, with the token if it is private, and checks all bytes.
func (m Model) Pull(ctx context.Context, node string) error {
	header := http.Header{}
	if m.Private {
		header.Set("Authorization", "Bearer "+HubToken)
	}
	if _, err := get(ctx, node+"/hf/api/models/"+m.Name+"/tree/main?recursive=true", header); err != nil {
		return err
	}
	for path, content := range m.Files() {
		if err := expect(ctx, node+"/hf/"+m.Name+"/resolve/main/"+path, header, content); err != nil {
			return err
		}
	}
	return nil
}

func expect(ctx context.Context, url string, header http.Header, want []byte) error {
	got, err := get(ctx, url, header)
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("GET %s: wrong content of %d bytes, want %d", url, len(got), len(want))
	}
	return err
}

func get(ctx context.Context, url string, header http.Header) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	req.Header = header
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fmt.Errorf("GET %s: %w", url, err)
	}
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("GET %s: %s: %.300s", url, resp.Status, body)
	}
	return body, nil
}

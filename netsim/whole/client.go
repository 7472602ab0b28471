package whole

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
)

var errWrongBytes = errors.New("wrong bytes")

// pull is a client's pull of one image through the mirror of its host. It sends the requests of
// containerd, but does not try again, and does not fall back to the registry.
type pull struct {
	client   *http.Client
	mirror   string // HOST:PORT
	image    *image
	parallel int // blobs at a time

	mu          sync.Mutex // guards the fields below
	firstByte   time.Time  // of a blob
	longestWait time.Duration
	wrongBytes  int64
}

// run resolves the tag, and then reads the manifest and the blobs.
func (p *pull) run(ctx context.Context) error {
	if err := p.request(ctx, http.MethodHead, "manifests", p.image.tag, io.Discard); err != nil {
		return err
	}
	if err := p.get(ctx, "manifests", p.image.manifest); err != nil {
		return err
	}
	p.firstByte = time.Time{}
	var blobs errgroup.Group
	blobs.SetLimit(p.parallel)
	for _, b := range p.image.blobs {
		blobs.Go(func() error { return p.get(ctx, "blobs", b) })
	}
	return blobs.Wait()
}

// get reads a blob and compares its bytes. kind is "manifests" or "blobs".
func (p *pull) get(ctx context.Context, kind string, b blob) error {
	body := &comparer{pull: p, missing: b.data, lastByte: time.Now()}
	err := p.request(ctx, http.MethodGet, kind, b.digest.String(), body)
	if err == nil && len(body.missing) > 0 {
		return fmt.Errorf("GET %s: %w", kind, io.ErrUnexpectedEOF)
	}
	return err
}

// request sends one request. Its errors leave out the name, so that those of many hosts can be counted.
func (p *pull) request(ctx context.Context, method, kind, name string, body io.Writer) error {
	address := fmt.Sprintf("http://%s/v2/app/%s/%s?ns=%s", p.mirror, kind, name, registryName)
	req, err := http.NewRequestWithContext(ctx, method, address, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept", v1.MediaTypeImageManifest+", "+v1.MediaTypeImageIndex+", */*")
	req.Header.Set("User-Agent", "containerd/v2.1.0")
	resp, err := p.client.Do(req)
	if withURL := new(url.Error); errors.As(err, &withURL) {
		err = withURL.Err
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, kind, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, kind, resp.Status)
	}
	if _, err := io.Copy(body, resp.Body); err != nil {
		return fmt.Errorf("%s %s: %w", method, kind, err)
	}
	return nil
}

// comparer is a writer that fails unless it gets the bytes of a blob. It notes in its pull when they come.
type comparer struct {
	pull     *pull
	missing  []byte
	lastByte time.Time
}

// Write implements io.Writer.
func (c *comparer) Write(data []byte) (int, error) {
	p, now := c.pull, time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !bytes.HasPrefix(c.missing, data) {
		p.wrongBytes += int64(len(data))
		return 0, errWrongBytes
	}
	if p.firstByte.IsZero() {
		p.firstByte = now
	}
	p.longestWait = max(p.longestWait, now.Sub(c.lastByte))
	c.lastByte = now
	c.missing = c.missing[len(data):]
	return len(data), nil
}

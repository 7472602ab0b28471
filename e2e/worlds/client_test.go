//go:build linux

package worlds

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	maxTries   = 5
	retryPause = time.Second      // also the Retry-After of the registry
	giveUp     = 45 * time.Second // without a byte
	longPause  = time.Second      // shorter pauses do not count as waiting
)

var (
	errWrongRange     = errors.New("a range ended cleanly with wrong bytes")
	errWrongWhole     = errors.New("a whole blob ended cleanly with wrong bytes")
	errWrongImage     = errors.New("the manifest, list or size is not that of the client's source")
	errWrongUnchecked = errors.New("a file that no node could check has wrong bytes")
	errNotRefused     = errors.New("the node serves what the source refuses")
	errNoRoom         = errors.New("no room on the disk")
	errGaveUp         = fmt.Errorf("nothing came for %v", giveUp)
)

// statusError is the status of a response that has failed.
type statusError int

func (e statusError) Error() string { return strconv.Itoa(int(e)) }

// result is how a pull went.
type result struct {
	failures []error // one for each try that failed
	done     bool
	waited   time.Duration // sum of the long pauses in which no byte came
}

// span is a range of a blob. end is the first byte behind it.
type span struct{ start, end int64 }

// spans returns the parts of a layer that the client of a pull reads.
func (p pull) spans(layer *blob) (spans []span) {
	d, size := dice{rand.New(rand.NewPCG(p.seed, 0))}, layer.size()
	split := func(length int64) {
		for start := int64(0); start < size; start += length {
			spans = append(spans, span{start, min(start+length, size)})
		}
	}
	pick := func(count int, length int64) {
		for range count {
			start := d.Int64N(size)
			spans = append(spans, span{start, min(start+1+d.Int64N(length), size)})
		}
	}
	switch p.client {
	case manifestOnly, stranger:
	case restOnly:
		spans = append(spans, span{size / oneOf[int64](d, 3, 8), size})
	case inOrder:
		split(oneOf[int64](d, 700*kib, mib, 4*mib))
	case parallel:
		split(size/oneOf[int64](d, 2, 4, 8) + 1)
	case scattered:
		pick(16, 16*kib)
	case lazy:
		spans = append(spans, span{size - 50*kib, size}) // the table of contents
		pick(oneOf(d, 2, 6, 20), mib)
	default:
		split(size)
	}
	return spans
}

// client runs one pull through a node.
type client struct {
	pull
	t       *testing.T
	node    *harness.Node
	sources *sources
	content content
	image   *image
	private bool

	// For a pull during which the disk fills up:
	disk      *disk
	ofLargest atomic.Int64 // bytes that have come of the largest layer
	filled    sync.Once

	mu       sync.Mutex // guards what follows
	have     map[*blob]bool
	lastByte time.Time
	waited   time.Duration
	watchdog *time.Timer
}

// run tries the pull until it works. Like real clients, it keeps the layers of earlier tries.
func (c *client) run() (r result) {
	c.have = map[*blob]bool{}
	for len(r.failures) < maxTries {
		err := c.try()
		if r.done, r.waited = err == nil, c.waited; r.done {
			break
		}
		r.failures = append(r.failures, err)
		if errors.Is(err, errGaveUp) || errors.Is(err, errNoRoom) {
			break
		}
		time.Sleep(retryPause)
	}
	return r
}

func (c *client) try() error {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	c.lastByte, c.watchdog = time.Now(), time.AfterFunc(giveUp, func() { cancel(errGaveUp) })
	defer c.watchdog.Stop()
	switch c.client {
	case crane:
		latest := *c.image.Image
		latest.Tag = "latest"
		return harness.CranePull(c.t, c.node.Mirror(), &latest)
	case preheatSeeds:
		return c.command(ctx, "preheat")
	case preheatAll:
		return c.command(ctx, "preheat", "--scope", "all")
	case pin:
		return c.command(ctx, "pin")
	}
	get := c.getImage
	if c.content.kind != anImage {
		get = c.getFiles
	}
	err := get(ctx)
	c.progress()
	return errors.Join(context.Cause(ctx), err)
}

func (c *client) command(ctx context.Context, args ...string) error {
	if c.content.kind == model {
		args = append(args, "--wait", "hf://"+modelName(c.repo, c.private))
	} else {
		args = append(args, "--wait", "--platform", "linux/amd64", c.sources.registry+"/"+c.image.Repo+":latest")
	}
	out, err := c.node.Command(ctx, c.t, args...).CombinedOutput()
	if err != nil && bytes.Contains(out, []byte(errNoRoom.Error())) {
		return errNoRoom
	}
	if err != nil {
		return errors.Join(context.Cause(ctx), fmt.Errorf("%w: %s", err, out[max(0, len(out)-300):]))
	}
	return nil
}

func (c *client) getImage(ctx context.Context) error {
	resp, err := c.get(ctx, "manifests/latest", "")
	if err != nil {
		return fmt.Errorf("manifest: %w", err)
	}
	manifest, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	switch {
	case err != nil:
		return fmt.Errorf("manifest: %w", err)
	case !bytes.Equal(manifest, c.image.manifest):
		return errWrongImage
	case c.client == manifestOnly:
		return nil
	}
	if err := c.getWhole(ctx, c.image.config, 0); err != nil {
		return fmt.Errorf("config: %w", err)
	}
	return c.getLayers(ctx)
}

// getLayers gets the layers that earlier tries have not brought.
func (c *client) getLayers(ctx context.Context) error {
	return atOnce(c.image.layers, func(layer *blob) error {
		c.mu.Lock()
		have := c.have[layer]
		c.mu.Unlock()
		if have {
			return nil
		}
		if err := c.getLayer(ctx, layer); err != nil {
			return fmt.Errorf("%v: %w", layer, err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.have[layer] = true
		return nil
	})
}

func atOnce[T any](all []T, f func(T) error) error {
	var running sync.WaitGroup
	errs := make([]error, len(all))
	for i, one := range all {
		running.Go(func() { errs[i] = f(one) })
	}
	running.Wait()
	return errors.Join(errs...)
}

func (c *client) getLayer(ctx context.Context, layer *blob) error {
	half := layer.size() / 2
	getSpan := func(s span) error { return c.getRange(ctx, layer, s) }
	switch c.client {
	case whole:
		return c.getWhole(ctx, layer, 0)
	case meshdGet:
		return c.runGet(ctx, layer)
	case leaves:
		return c.getWhole(ctx, layer, half)
	case resumed:
		if err := c.getWhole(ctx, layer, half); err != nil {
			return err
		}
		return getSpan(span{half, layer.size()})
	case parallel:
		return atOnce(c.spans(layer), getSpan)
	}
	var wrong error // a client notices wrong bytes only at the end, by the digest
	for _, s := range c.spans(layer) {
		if err := getSpan(s); errors.Is(err, errWrongRange) {
			wrong = err
		} else if err != nil {
			return err
		}
	}
	return wrong
}

// getWhole requests a whole blob. It leaves after leaveAt bytes, unless that is 0.
func (c *client) getWhole(ctx context.Context, b *blob, leaveAt int64) error {
	resp, err := c.getBlob(ctx, b, "")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if leaveAt > 0 {
		return c.compare(io.LimitReader(resp.Body, leaveAt), b.data[:leaveAt], errWrongRange)
	}
	if c.isUnchecked(b, resp) {
		return c.compare(resp.Body, b.data, errWrongUnchecked)
	}
	return c.compare(resp.Body, b.data, errWrongWhole)
}

func (c *client) getRange(ctx context.Context, b *blob, s span) error {
	header := fmt.Sprintf("bytes=%d-%d", s.start, s.end-1)
	if s.end == b.size() && c.seed%2 == 0 { // clients spell the last range in both ways
		header = fmt.Sprintf("bytes=%d-", s.start)
	}
	resp, err := c.getBlob(ctx, b, header)
	if err != nil {
		return fmt.Errorf("%s: %w", header, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK { // the server ignores ranges
		err = c.compare(io.LimitReader(resp.Body, s.end), b.data[:s.end], errWrongRange)
	} else {
		err = c.compare(resp.Body, b.data[s.start:s.end], errWrongRange)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", header, err)
	}
	return nil
}

func (c *client) getBlob(ctx context.Context, b *blob, ranges string) (resp *http.Response, err error) {
	if c.content.kind == anImage {
		resp, err = c.get(ctx, "blobs/"+b.digest, ranges)
	} else {
		resp, err = c.requestFile(ctx, http.MethodGet, b, ranges)
	}
	if err == nil && c.fillsDisk() && b == c.image.layers[0] {
		resp.Body = fillingBody{resp.Body, c}
	}
	return resp, err
}

// get requests a manifest or a blob of the image.
func (c *client) get(ctx context.Context, path, ranges string) (*http.Response, error) {
	path = c.image.Repo + "/" + path
	if c.byName {
		path = strings.Replace(c.sources.registry, ":", ".port-", 1) + "/" + path
	} else {
		path += "?ns=" + c.sources.registry
	}
	req := http.Request{Header: http.Header{}}
	req.Header.Set("Accept", string(c.image.Manifest.MediaType))
	if ranges != "" {
		req.Header.Set("Range", ranges)
	}
	if c.private {
		req.SetBasicAuth(harness.User, rightPassword)
	}
	return c.send(ctx, http.MethodGet, "/v2/"+path, req.Header)
}

// send sends a request to the node, and follows redirects.
func (c *client) send(ctx context.Context, method, path string, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.node.Mirror()+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header = header
	via := harness.HTTPClient
	if c.fillsDisk() {
		via = smallBuffers
	}
	resp, err := via.Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // without the URL
	}
	if resp.StatusCode >= 300 {
		defer resp.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 200))
		return nil, fmt.Errorf("%w %s", statusError(resp.StatusCode), text)
	}
	return resp, nil
}

// compare reads body to its end. It returns wrong if that end is clean and the bytes are not want.
func (c *client) compare(body io.Reader, want []byte, wrong error) error {
	buf, same := make([]byte, 64*kib), true
	for {
		n, err := body.Read(buf)
		c.progress()
		if same = same && bytes.HasPrefix(want, buf[:n]); same {
			want = want[n:]
		}
		switch {
		case err == io.EOF && same && len(want) == 0:
			return nil
		case err == io.EOF:
			return wrong
		case err != nil:
			return err
		}
	}
}

// progress ends a pause in which no byte came.
func (c *client) progress() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if pause := time.Since(c.lastByte); pause > longPause {
		c.waited += pause
	}
	c.lastByte = time.Now()
	c.watchdog.Reset(giveUp)
}

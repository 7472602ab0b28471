package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/meshd-project/meshd/internal/byterange"
)

// Body is the content of a file, or a range of it. Read returns io.EOF only after all bytes that
// the answer's header announced.
type Body struct {
	Size   int64       // of the whole file in bytes; -1 if unknown
	Offset int64       // of the first byte
	Ranged bool        // the origin sends the requested range; otherwise the whole file
	Header http.Header // as in Info
	// Personal is as in Audience. A server may say so only in its response to a GET.
	Personal bool

	ctx      context.Context
	cancel   context.CancelFunc
	at       *url.URL
	body     io.ReadCloser
	left     int64 // announced bytes that are still to come; -1 if unknown
	idle     time.Duration
	timer    *time.Timer // ends the request if a Read gets no byte in time
	timedOut atomic.Bool
}

// Read opens n bytes of a version, starting at off. A negative n means to the end. It returns
// ErrChanged if the origin now has another version. If the origin ignores ranges, the body has the
// whole file. A version that is not strong can only be read whole.
func (c *Client) Read(ctx context.Context, r Request, v Version, off, n int64) (*Body, error) {
	extra := http.Header{}
	ranged := off > 0 || n >= 0 && off+n != v.Size
	if ranged {
		extra.Set("Range", byterange.Request(off, n))
	}
	ctx, cancel := context.WithCancel(ctx)
	follow := func() (*http.Response, *url.URL, error) { return c.follow(ctx, r, http.MethodGet, extra) }
	if ranged {
		follow = func() (*http.Response, *url.URL, error) { return c.followPart(ctx, r, extra) }
	}
	resp, at, err := follow()
	if err != nil {
		cancel()
		return nil, err
	}
	b := c.newBody(ctx, cancel, resp, at)
	if err := b.checkHeader(r, resp, v, off, n, ranged); err != nil {
		if errors.Is(err, ErrChanged) {
			c.observed.add(r, versionOf(resp, 0))
		}
		_ = b.Close()
		return nil, err
	}
	return b, nil
}

func (c *Client) newBody(ctx context.Context, cancel context.CancelFunc, resp *http.Response, at *url.URL) *Body {
	b := &Body{ctx: ctx, cancel: cancel, at: at, body: resp.Body, idle: c.cfg.IdleTimeout}
	b.timer = time.AfterFunc(time.Hour, func() { b.timedOut.Store(true); cancel() })
	b.timer.Stop()
	return b
}

// Open gets the version of a file together with its content, in one request. It is for URLs that are
// valid for a short time only (Request.Signed): an answer that began in time may go on for longer. ctx
// bounds only the wait for its header.
func (c *Client) Open(ctx context.Context, r Request) (Info, *Body, error) {
	reading, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, cancel)
	resp, at, err := c.follow(reading, r, http.MethodGet, nil)
	if err != nil {
		cancel()
		return Info{}, nil, errors.Join(context.Cause(ctx), err)
	}
	b := c.newBody(reading, cancel, resp, at)
	if !stop() {
		_ = b.Close()
		return Info{}, nil, networkError(ctx, at, context.Cause(ctx))
	}
	if err := b.checkHeader(r, resp, Version{Size: -1}, 0, -1, false); err != nil {
		_ = b.Close()
		return Info{}, nil, err
	}
	return c.observe(r, infoOf(r, at, resp, b.Size)), b, nil
}

// checkHeader checks that the answer is for the requested version and range.
func (b *Body) checkHeader(r Request, resp *http.Response, v Version, off, n int64, ranged bool) error {
	fail := func(err error) error { return &Error{At: show(b.at), Status: resp.StatusCode, Err: err} }
	switch {
	case resp.StatusCode == http.StatusOK:
		b.Size, b.left = resp.ContentLength, resp.ContentLength
	case resp.StatusCode == http.StatusPartialContent && ranged:
		part, err := byterange.ParseContent(resp.Header)
		if err != nil {
			return fail(fmt.Errorf("%w: %w", ErrInvalid, err))
		}
		b.Offset, b.Size, b.Ranged, b.left = max(part.First, 0), part.Size, true, resp.ContentLength
		if b.left < 0 && n >= 0 {
			b.left = n
		}
	default:
		return statusError(b.at, resp)
	}
	now := versionOf(resp, b.Size)
	if v.contradicts(now) || v.Strong() && (downgraded(r, b.at) || !v.same(now)) {
		return fail(ErrChanged)
	}
	b.Header = contentHeader(r, resp)
	b.Personal = audienceOf(resp).Personal
	if b.Size < 0 && v.Strong() {
		b.Size = v.Size
	}
	if b.left < 0 && b.Size >= 0 { // the answer ends with its connection
		b.left = b.Size - b.Offset
	}
	wrongLength := n >= 0 && b.Size >= 0 && b.left != min(n, max(b.Size-off, 0))
	if b.Ranged && (b.Offset != off || wrongLength) {
		return fail(fmt.Errorf("%w: wrong range", ErrInvalid))
	}
	return nil
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	b.timer.Reset(b.idle)
	n, err := b.body.Read(p)
	b.timer.Stop()
	if n > 0 && b.left >= 0 {
		if b.left -= int64(n); b.left < 0 {
			return 0, b.fail(fmt.Errorf("%w: body longer than announced", ErrInvalid))
		}
	}
	switch {
	case err == nil:
		return n, nil
	case err == io.EOF && b.left <= 0:
		return n, io.EOF
	case b.timedOut.Load():
		return n, b.fail(ErrTimeout)
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	return n, networkError(b.ctx, b.at, fmt.Errorf("connection lost: %w", err))
}

func (b *Body) fail(err error) error { return &Error{At: show(b.at), Err: err} }

// Close ends the request. If the body was read to its end, the connection can be reused.
func (b *Body) Close() error {
	b.timer.Stop()
	err := b.body.Close()
	b.cancel()
	return err
}

// BaseName returns the last element of a URL's path, or "" if that is not usable as a file name.
func BaseName(u *url.URL) string {
	name := path.Base(u.Path)
	if name == "." || name == "/" || name == ".." || len(name) > 200 || strings.ContainsAny(name, `/\`) || strings.ContainsFunc(name, unicode.IsControl) {
		return ""
	}
	return name
}

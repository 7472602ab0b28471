package files

import (
	"context"
	"sync"
	"time"

	"github.com/meshd-project/meshd/mirror/origin/file"
)

// earlyTTL is how long the answer to a signed URL waits for somebody who reads it.
const earlyTTL = 10 * time.Minute

// earlyBody is the response to a request for a whole file, which was sent while its signed URL was
// valid. One reader may take it. Until then nothing is read, so that the server pauses.
type earlyBody struct {
	mu     sync.Mutex
	body   *file.Body // nil: taken or closed
	expiry *time.Timer
	detach func() bool // from the context of openEarly
}

// openEarly requests a file, and returns its version and content. The content is closed when ctx
// ends, unless take or keep was called.
func openEarly(ctx context.Context, c *file.Client, r file.Request) (file.Info, *earlyBody, error) {
	info, body, err := c.Open(ctx, r)
	if err != nil {
		return file.Info{}, nil, err
	}
	e := &earlyBody{body: body}
	e.expiry = time.AfterFunc(earlyTTL, e.close)
	e.detach = context.AfterFunc(ctx, e.close)
	return info, e, nil
}

// keep lets the content outlive the request that has opened it. The caller closes it.
func (e *earlyBody) keep() {
	if e != nil {
		e.detach()
	}
}

// take returns the content, or nil if somebody has taken it. The caller closes it.
func (e *earlyBody) take() *file.Body {
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.expiry.Stop()
	b := e.body
	e.body = nil
	return b
}

// close ends the request unless somebody reads its answer.
func (e *earlyBody) close() {
	if b := e.take(); b != nil {
		_ = b.Close()
	}
}

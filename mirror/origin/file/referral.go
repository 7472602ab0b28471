package file

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

const maxReferrals = 1024

// referrals remembers where servers redirected requests for files to. A large file is read in many
// parts: each of them would otherwise cost a request to the server that redirects.
type referrals struct {
	known *lru.Cache[[sha256.Size]byte, referral]
}

// referral is the end of a chain of redirects.
type referral struct {
	at       *url.URL
	redirect *http.Response // the last one, whose Audience holds for later parts too
}

func newReferrals() referrals {
	return referrals{lrucache.New[[sha256.Size]byte, referral](maxReferrals)}
}

// key names a request with its headers.
func (r Request) key() [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q", r.URL.String(), r.Header)) // fmt sorts maps
}

// followPart is follow for a GET of a part of a file. It asks the server that an earlier request was
// redirected to. If that one does not send the part, for instance because a signature has expired,
// followPart begins at the file's own server again.
func (c *Client) followPart(ctx context.Context, r Request, extra http.Header) (*http.Response, *url.URL, error) {
	key := r.key()
	if known, ok := c.referrals.known.Get(key); ok {
		at := known.at
		resp, err := c.send(ctx, r, at, http.MethodGet, extra)
		if err == nil && resp.StatusCode == http.StatusPartialContent {
			resp.Request.Response = known.redirect
			return resp, at, nil
		}
		if err == nil {
			_ = resp.Body.Close()
		}
		c.referrals.known.Remove(key)
		if ctx.Err() != nil {
			return nil, at, networkError(ctx, at, ctx.Err())
		}
	}
	resp, at, err := c.follow(ctx, r, http.MethodGet, extra)
	if err == nil && resp.StatusCode == http.StatusPartialContent && at.Host != r.URL.Host {
		c.referrals.known.Add(key, referral{at, resp.Request.Response})
	}
	return resp, at, err
}

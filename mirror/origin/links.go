package origin

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/byterange"
)

// Most registries redirect the request for a blob to a signed link at their storage. A lazy puller
// reads many ranges of a blob, and each would cost two round trips. So further ranges use the link
// until the storage refuses it. The expiry is not read from the URL, because storages write it in
// too many ways.
const (
	maxLinks     = 1024
	maxLinkBytes = 8 << 10          // a longer link is not kept
	linkTTL      = 15 * time.Minute // after this the registry is asked again
	// linkPatience is how long to wait for the storage's first byte. Then the registry is asked,
	// which may name another storage.
	linkPatience = 2 * time.Second

	// If maxLinkMisses links of a blob in a row have each worked only once, no link of that blob
	// is cached for linkTTL.
	maxLinkMisses = 2
)

// linkKey is a blob at one address of a registry, in one repository, and the credentials that got
// the link. So a link never serves other credentials.
type linkKey struct {
	url  string
	cred [32]byte
}

// link is where a registry has redirected to. Its URL is a secret: never print it.
type link struct {
	to       hop // without credentials; the URL is nil once the link has failed
	sendCred bool
	at       time.Time
	misses   int // links in a row, including this one, that have worked only once
}

// links remembers where the ranges of blobs are read. It is safe for concurrent use.
type links struct {
	mu    sync.Mutex // held to change an entry
	known *lru.Cache[linkKey, link]
}

// linkKeyOf returns the key of q's link. ok is false unless q asks for ranges of a blob.
func linkKeyOf(q *query) (key linkKey, ok bool) {
	if !q.blob || q.method != http.MethodGet || q.header.Get("Range") == "" {
		return linkKey{}, false
	}
	return linkKey{q.url.String(), q.cred.id}, true
}

// current returns the entry of a key, or the zero link if it is too old.
func (ls *links) current(key linkKey) link {
	if l, ok := ls.known.Get(key); ok && time.Since(l.at) < linkTTL {
		return l
	}
	return link{}
}

// add caches h as the link for q. The caller has followed redirects to h, and h has delivered the
// range.
func (ls *links) add(q *query, h hop) {
	key, ok := linkKeyOf(q)
	if !ok || len(h.url.String()) > maxLinkBytes {
		return
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.current(key)
	if l.to.url != nil || l.misses >= maxLinkMisses {
		return
	}
	sendCred := h.cred.header != ""
	h.cred = credential{}
	ls.known.Add(key, link{to: h, sendCred: sendCred, at: time.Now(), misses: l.misses + 1})
}

// note records whether a link has worked, unless another link has replaced it.
func (ls *links) note(key linkKey, used link, worked bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.current(key)
	switch {
	case l.to.url != used.to.url:
		return
	case worked:
		l.misses = 0
	default:
		l.to = hop{}
	}
	ls.known.Add(key, l)
}

// sendToLink sends q to the link that the registry has given for its blob and credentials. It
// returns nil if there is no link, or if the link does not deliver the range for any reason. The
// caller then asks the registry, so a bad link never makes a request fail.
func (c *Client) sendToLink(ctx context.Context, q *query) *answer {
	key, ok := linkKeyOf(q)
	if !ok {
		return nil
	}
	l := c.links.current(key)
	if l.to.url == nil {
		return nil
	}
	h := l.to
	if l.sendCred {
		h.cred = q.cred
	}
	waiting, giveUp := context.WithCancel(ctx) // the body needs it, so it ends with ctx
	patience := time.AfterFunc(linkPatience, giveUp)
	a, err := c.sendToHop(waiting, q, h)
	delivers := err == nil && a.fitsRange(q.header.Get("Range"))
	if delivers {
		a.awaitByte()
	}
	if inTime := patience.Stop(); inTime && delivers {
		c.links.note(key, l, true)
		a.dropLink = func() { c.links.note(key, l, false) }
		return a
	}
	if err == nil {
		a.abandon()
	}
	giveUp()
	if ctx.Err() == nil {
		log.Debugw("link to the registry's storage failed, asking the registry again", "origin", q.ep.name, "addr", h.url.Host)
		c.links.note(key, l, false)
	}
	return nil
}

// fitsRange reports whether a looks like the storage's response to the Range header, rather than
// an error page about an expired link. Many storages respond to a request for several ranges with
// the whole blob.
func (a *answer) fitsRange(header string) bool {
	if strings.Contains(header, ",") {
		return a.StatusCode == http.StatusPartialContent || a.StatusCode == http.StatusOK
	}
	got, _ := byterange.ParseContent(a.Header)
	return a.hasRange() && strings.HasPrefix(header, byterange.Request(got.First, -1))
}

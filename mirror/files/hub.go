package files

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

// Hub says how to reach the hub for models and datasets.
type Hub struct {
	URL     *url.URL              // without a slash at its end
	Proxies *route.Proxies        // nil means none
	RootCAs func() *x509.CertPool // as in Config
}

// mayBeAt reports whether the hub, or a server that it redirects to, may be at an address that is
// on this machine or link-local. That is allowed only if the hub's own URL has such an address.
func (h *Hub) mayBeAt(to netip.AddrPort) bool {
	own, err := netip.ParseAddr(h.URL.Hostname())
	if err != nil {
		return h.URL.Hostname() == "localhost" && to.Addr().IsLoopback()
	}
	return own.Unmap() == to.Addr().Unmap() || own.IsLoopback() && to.Addr().IsLoopback()
}

// has reports whether a request is for a public file of the hub at a commit.
func (h *Hub) has(r file.Request) bool {
	if h == nil || r.Private() || r.URL.Scheme != h.URL.Scheme || r.URL.Host != h.URL.Host || r.URL.RawQuery != "" {
		return false
	}
	path, ok := strings.CutPrefix(r.URL.EscapedPath(), h.URL.EscapedPath())
	return ok && hub.IsFile(path)
}

// HubTransport sends requests to the hub. It follows no redirects.
func (f *Files) HubTransport() http.RoundTripper { return f.hubClient }

// HubFile implements hub.Files.
func (f *Files) HubFile(h hub.File, a hub.Access) (gateway.File, error) {
	header, private := http.Header{}, a.Private
	if private && a.Authorization != "" {
		header.Set("Authorization", a.Authorization)
	}
	base := f.cfg.Hub.URL.String()
	r, err := file.Parse(base+h.Path, header, nil)
	if err != nil {
		return nil, clientError(err)
	}
	src := source{client: f.hubClient, request: r, version: file.Version{Size: h.Size}, hub: true, begun: new(atomic.Bool)}
	if !private && a.Authorization != "" {
		withToken, err := file.Parse(base+h.Path, http.Header{"Authorization": {a.Authorization}}, nil)
		if err != nil {
			return nil, clientError(err)
		}
		src.spare = &spareRequest{withToken, &f.hubLimited}
		if a.Limited {
			src.spare.noteLimit()
		}
	}
	if at, err := file.Parse(base+h.At, header, nil); err == nil && h.At != "" {
		src.at = at.URL
	}
	v := &fileVersion{
		files: f, info: file.Info{Version: src.version}, etag: h.SHA256, access: a,
		origin: swarm.OriginRef{Registry: oci.EncodedModelHub, Repository: f.originRef().Repository},
	}
	v.name, err = store.Name(oci.EncodedModelHub, f.HubDigest(h))
	if err != nil {
		return nil, clientError(err)
	}
	if h.SHA256 == "" {
		v.etag = h.Git
		src.git = gitName{h.Git, h.Proven}
		if !f.git.canCheck(src.git) && !a.FromPeers {
			v.name = "" // a bad response would stay in the mesh
		}
	} else {
		v.digest = digest.NewDigestFromEncoded(digest.SHA256, h.SHA256)
	}
	v.source = src
	if err := f.checkConflict(v.name); err != nil {
		return nil, err
	}
	return v, nil
}

// limitTTL is how long a client's token is used at once after a 429 to an anonymous request.
const limitTTL = time.Minute

// spareRequest asks for a public file with a client's token, which has a rate limit of its own.
type spareRequest struct {
	file.Request
	limited *atomic.Int64 // Files.hubLimited
}

func (s *spareRequest) noteLimit() { s.limited.Store(time.Now().Unix()) }

// isNeeded reports whether the hub has just limited an anonymous request. s may be nil.
func (s *spareRequest) isNeeded() bool {
	return s != nil && time.Since(time.Unix(s.limited.Load(), 0)) < limitTTL
}

// offer lets a seed copy a file of the hub. Seeds read only large public files themselves.
func (v *fileVersion) offer() {
	if !v.source.hub || v.files.mesh.Used == nil {
		return
	}
	content, _ := store.Content(v.name)
	// The repository only chooses the seed, which has to be the same for all hosts.
	at := swarm.OriginRef{Registry: v.origin.Registry, Repository: content.Encoded()}
	v.files.mesh.Used(exchange.Used{Digest: content, Size: v.info.Size, Origin: at, Private: v.access.Private})
}

// HubDigest implements hub.Files. Small files, which have no SHA-256, go by their names in git.
func (f *Files) HubDigest(h hub.File) digest.Digest {
	switch {
	case h.Size == 0:
		return digest.FromBytes(nil)
	case h.SHA256 == "": // the text is a part of the format on disk, also for private files
		return store.File(fmt.Appendf(nil, "hub pack 1, private: false\n%s %d\n", h.Git, h.Size))
	}
	return digest.NewDigestFromEncoded(digest.SHA256, h.SHA256)
}

// FetchHub fetches files that HubFile has returned onto the disk, while no client waits for them.
// progress is called with the number of bytes on disk.
func (f *Files) FetchHub(ctx context.Context, files []gateway.File, progress func(int64)) error {
	var before int64
	for _, file := range files {
		v, ok := file.(*fileVersion)
		if !ok {
			return errUnknownFile
		}
		if err := f.fetchHubFile(ctx, v, func(n int64) { progress(before + n) }); err != nil {
			return err
		}
		before += v.info.Size
	}
	return nil
}

func (f *Files) fetchHubFile(ctx context.Context, v *fileVersion, progress func(int64)) error {
	if v.info.Size == 0 {
		return nil
	}
	v.source.begun.Store(true) // no client waits, so the exchange may try again
	f.retain(v.name, v.source)
	defer f.release(v.name)
	return f.mesh.Exchange.Fetch(ctx, v.request(), progress)
}

package node

import (
	"context"
	"net/http"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/node/hostimages"
	"github.com/meshd-project/meshd/seed/origin"
)

// openHostImages prepares the sharing of containerd's images, if --containerd-content is set.
func (n *node) openHostImages() error {
	if n.cfg.Store.ContainerdContent == "" {
		return nil
	}
	n.hostImages = hostimages.New(hostimages.Config{
		Dir: n.cfg.Store.ContainerdContent, Head: n.headContent, Adopt: n.exchange.Adopt, Busy: n.exchange.Busy,
		Listed: func(registry string) bool {
			return n.origin.Listed(registry) || strings.EqualFold(registry, n.cfg.Mirror.DefaultRegistry)
		},
		Has: func(name digest.Digest) bool {
			info, err := n.store.Stat(name)
			return err == nil && info.Complete
		},
	})
	return nil
}

// mayAdopt is exchange.Config.MayAdopt.
func (n *node) mayAdopt(d digest.Digest, w exchange.Want) bool {
	return n.hostImages != nil && n.hostImages.Allows(registryRef(w.Origin), d, w.Small, w.Authorization)
}

// headContent asks a registry for a blob or a manifest.
func (n *node) headContent(ctx context.Context, ref origin.Ref, d digest.Digest, manifest bool, authorization string) error {
	q := origin.Request{Ref: ref, Method: http.MethodHead, Path: "blobs/" + d.String(), Authorization: authorization}
	if manifest {
		q.Path, q.Header = "manifests/"+d.String(), http.Header{"Accept": {manifestTypes}}
	}
	resp, err := n.origin.Do(ctx, q)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") { // a sign-in page is no yes
		return origin.ErrInvalid
	}
	return nil
}

package node

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync/atomic"

	"golang.org/x/net/http/httpproxy"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

// setupFiles reads what `meshd setup` has noted about proxies. Each call reads the files again. It
// is safe for concurrent use.
type setupFiles struct {
	dir        string
	mirrorAddr net.Addr
	lastError  atomic.Value // its text, so that an error is logged once
}

// proxied returns the registries for which the node is a client's proxy.
func (f *setupFiles) proxied() []string {
	s, _ := clientsetup.ReadAll(f.dir) // proxies logs the error
	return s.Proxied
}

// proxies returns the company's proxy.
func (f *setupFiles) proxies() httpproxy.Config {
	s, unread := clientsetup.ReadAll(f.dir)
	c := httpproxy.Config{HTTPProxy: s.Proxy.HTTP, HTTPSProxy: s.Proxy.HTTPS, NoProxy: s.Proxy.NoProxy}
	c, invalid := route.Usable(c, func(proxy *url.URL) bool { return isOwnProxy(proxy, f.mirrorAddr) })
	err := errors.Join(unread, invalid)
	text := fmt.Sprint(err)
	before := f.lastError.Swap(text)
	if err != nil && before != text {
		log.Warnw("settings of meshd setup ignored", "path", f.dir, "err", err)
	}
	return c
}

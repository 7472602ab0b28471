package route

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpproxy"
)

// Proxies says which requests go through which proxy. A nil *Proxies means that none does. It is
// safe for concurrent use.
type Proxies struct {
	config httpproxy.Config
	choose func(*url.URL) (*url.URL, error)
	names  *names
}

// Resolver looks up host names. [net.Resolver] implements it.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// New returns the proxies of a configuration. It fails if the URL of a proxy is invalid. Names are
// looked up with r.
func New(c httpproxy.Config, r Resolver) (*Proxies, error) {
	for _, s := range []string{c.HTTPProxy, c.HTTPSProxy} {
		if s == "" {
			continue
		}
		if _, err := parse(s); err != nil {
			return nil, err
		}
	}
	return newProxies(c, &names{resolver: r, known: make(map[string]lookup)}), nil
}

func newProxies(c httpproxy.Config, n *names) *Proxies {
	return &Proxies{config: c, choose: c.ProxyFunc(), names: n}
}

// FromEnvironment returns the proxies that the environment variables name. It leaves out a proxy
// for which ignore returns true. If a URL is invalid, the error names the variable, and the result
// has the other proxy only.
func FromEnvironment(ignore func(proxy *url.URL) bool, names HostNames) (*Proxies, error) {
	c := httpproxy.FromEnvironment()
	c.CGI = false // a variable REQUEST_METHOD means nothing here
	var errs []error
	for _, v := range []struct {
		name  string
		value *string
	}{{"HTTP_PROXY", &c.HTTPProxy}, {"HTTPS_PROXY", &c.HTTPSProxy}} {
		if *v.value == "" {
			continue
		}
		u, err := parse(*v.value)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", v.name, err))
		}
		if err != nil || ignore(u) {
			*v.value = ""
		}
	}
	p, err := New(*c, names)
	return p, errors.Join(append(errs, err)...)
}

// Through returns proxies that use the given one for all requests, except for the hosts in
// NO_PROXY.
func (p *Proxies) Through(proxy string) (*Proxies, error) {
	c := httpproxy.Config{HTTPProxy: proxy, HTTPSProxy: proxy}
	if p == nil {
		return New(c, net.DefaultResolver)
	}
	if _, err := parse(proxy); err != nil {
		return nil, err
	}
	c.NoProxy = p.config.NoProxy
	return newProxies(c, p.names), nil
}

// For returns the proxy for a request to u, or nil if the request goes to the server directly.
func (p *Proxies) For(u *url.URL) *url.URL {
	if p == nil {
		return nil
	}
	proxy, err := p.choose(u)
	if err != nil { // impossible: New has checked the URLs
		return nil
	}
	return proxy
}

// schemes are the kinds of proxies that net/http supports.
var schemes = []string{"http", "https", "socks5", "socks5h"}

// CheckProxy returns an error if s is not the URL of a proxy.
func CheckProxy(s string) error {
	_, err := parse(s)
	return err
}

// parse reads the URL of a proxy. Without a scheme it is http, as in other Go programs. Errors do
// not repeat the URL, which may contain a password.
func parse(s string) (*url.URL, error) {
	if !strings.Contains(s, "://") {
		s = "http://" + s
	}
	u, err := url.Parse(s)
	if err != nil || u.Hostname() == "" || !slices.Contains(schemes, u.Scheme) {
		return nil, errors.New("invalid proxy: want http://[USER:PASSWORD@]HOST:PORT, or the same with https or socks5")
	}
	return u, nil
}

package origin

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/mirror/origin/route"
)

// Registry says how to reach one registry. Its text is HOST=URL, followed by options, each after a
// comma: url=URL, mirror=URL, proxy=URL, ca=FILE, cert=FILE, key=FILE, credentials=FILE|docker,
// zone=NAME, http-storage, insecure.
type Registry struct {
	// Host is the registry's name in image references: harbor.example:8443, docker.io.
	Host string
	// URL is the registry's address: https://harbor.example:8443, or http:// for one without TLS.
	// It has no credentials. A path is allowed: the API is at PATH/v2/. If the path itself has an
	// element v2, the rest of it comes before the name of each repository, as in
	// https://harbor.example/v2/hub for docker.io in a proxy project of Harbor. Default https://HOST.
	URL string
	// URLs are more addresses of the registry. They are tried in this order, each if the addresses
	// before it do not answer, or answer 429 or 5xx. Default none.
	URLs []string
	// Mirrors are tried before URL, in this order and without credentials. Whatever they refuse or
	// lack is requested from the registry. Blobs that a mirror serves count as public. Default none.
	Mirrors []string
	// Proxy is the URL of an HTTP or SOCKS proxy for this registry and the hosts that it refers to,
	// except those in NO_PROXY. Default "": as HTTPS_PROXY and HTTP_PROXY say.
	Proxy string
	// CA is a PEM file with certificate authorities to trust for this registry, besides the
	// system's. Default "".
	CA string
	// Cert and Key are PEM files with a client certificate. The key has mode 0600, or 0640 with root's
	// group or one of this process. Default "": none.
	Cert, Key string
	// Credentials are those of this node itself: a file with USER:PASSWORD or docker's
	// config.json, with the same mode, or "docker" for docker's own configuration. They are for
	// preheats, pins, and the private blobs that a seed reads for others. They never decide what a
	// client gets. Default "".
	Credentials string
	// Zone is the zone that the registry is in. Its bytes do not count against the rate limit of that
	// zone. Default "": it is outside all zones.
	Zone string
	// HTTPStorage allows the registry to keep its blobs on servers without TLS that are behind a
	// proxy. Without a proxy that is always allowed. Blobs are verified by their digests. Default
	// false.
	HTTPStorage bool
	// Insecure turns off the verification of the registry's TLS certificate, and allows the registry
	// to refer to any http URL. Default false.
	Insecure bool
}

// registryOption is an option NAME=VALUE in the text of a Registry.
type registryOption struct {
	name string
	one  func(*Registry) *string   // the field, nil if it is a list
	list func(*Registry) *[]string // the field, nil if it is a single value
}

var registryOptions = []registryOption{
	{name: "url", list: func(r *Registry) *[]string { return &r.URLs }},
	{name: "mirror", list: func(r *Registry) *[]string { return &r.Mirrors }},
	{name: "proxy", one: func(r *Registry) *string { return &r.Proxy }},
	{name: "ca", one: func(r *Registry) *string { return &r.CA }},
	{name: "cert", one: func(r *Registry) *string { return &r.Cert }},
	{name: "key", one: func(r *Registry) *string { return &r.Key }},
	{name: "credentials", one: func(r *Registry) *string { return &r.Credentials }},
	{name: "zone", one: func(r *Registry) *string { return &r.Zone }},
}

// ParseRegistry parses a value of --registry. The format is described at Registry.
func ParseRegistry(s string) (Registry, error) {
	host, rest, ok := strings.Cut(s, "=")
	if !ok {
		return Registry{}, fmt.Errorf("%q: want HOST=URL[,OPTION]", s)
	}
	parts := strings.Split(rest, ",")
	r := Registry{Host: host, URL: parts[0]}
	if r.URL == "" {
		return Registry{}, fmt.Errorf("%s: %w", host, errNoURL)
	}
	for _, p := range parts[1:] {
		switch p {
		case "insecure":
			r.Insecure = true
			continue
		case "http-storage":
			r.HTTPStorage = true
			continue
		}
		if err := r.set(p); err != nil {
			return Registry{}, err
		}
	}
	return r, r.validate()
}

// set sets the field for an option NAME=VALUE. Errors do not repeat the value, which may be a
// misplaced password.
func (r *Registry) set(s string) error {
	name, value, _ := strings.Cut(s, "=")
	for _, o := range registryOptions {
		switch {
		case o.name != name:
		case value == "":
			return fmt.Errorf("%s: option %s has no value", r.Host, name)
		case o.list != nil:
			*o.list(r) = append(*o.list(r), value)
			return nil
		case *o.one(r) != "":
			return fmt.Errorf("%s: option %s is given twice", r.Host, name)
		default:
			*o.one(r) = value
			return nil
		}
	}
	return fmt.Errorf("%s: unknown option %q: want url, mirror, proxy, ca, cert, key, credentials, zone, http-storage or insecure", r.Host, name)
}

func (r Registry) validate() error {
	if r.Host == "" || strings.ContainsAny(r.Host, "/ ?#@,=") {
		return fmt.Errorf("%q is not a registry host", r.Host)
	}
	name, err := canonicalRegistry(r.Host)
	if err != nil {
		return err
	}
	var errs []error
	if _, err := r.addresses(name); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", r.Host, err))
	}
	if r.Proxy != "" {
		if err := route.CheckProxy(r.Proxy); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.Host, err))
		}
	}
	if (r.Cert == "") != (r.Key == "") {
		errs = append(errs, fmt.Errorf("%s: cert and key go together", r.Host))
	}
	return errors.Join(errs...)
}

// OwnURLs returns those of URL and URLs whose host is this registry alone. A URL with a path is
// left out, because its host has other registries too.
func (r Registry) OwnURLs() []string {
	return slices.DeleteFunc(append([]string{r.URL}, r.URLs...), func(s string) bool {
		u, err := url.Parse(s)
		return err != nil || strings.Trim(u.Path, "/") != ""
	})
}

// String returns the text that ParseRegistry reads.
func (r Registry) String() string {
	s := r.Host + "=" + r.URL
	for _, o := range registryOptions {
		var values []string
		if o.list != nil {
			values = *o.list(&r)
		} else if v := *o.one(&r); v != "" {
			values = []string{v}
		}
		for _, v := range values {
			s += "," + o.name + "=" + v
		}
	}
	if r.HTTPStorage {
		s += ",http-storage"
	}
	if r.Insecure {
		s += ",insecure"
	}
	return s
}

// UnmarshalText implements encoding.TextUnmarshaler by ParseRegistry.
func (r *Registry) UnmarshalText(text []byte) (err error) {
	*r, err = ParseRegistry(string(text))
	return err
}

// MarshalText implements encoding.TextMarshaler by String.
func (r Registry) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

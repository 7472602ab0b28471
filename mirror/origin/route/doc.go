// Package route decides which requests to registries and file servers go through a proxy, and
// applies the rules for addresses to them. [HostNames] lets a pod resolve names as its host does.
//
// # Which proxy
//
// HTTPS_PROXY, HTTP_PROXY and NO_PROXY mean what they mean in other Go programs
// (golang.org/x/net/http/httpproxy), also in lower case. [Proxies.Through] replaces the first two
// for one registry. Proxies may be http, https, socks5 and socks5h URLs. Loopback addresses are
// always contacted directly. Traffic between nodes and to the admin API does not use this package.
// [Proxies.WithFallback] adds proxies that may change while the node runs.
//
// # Addresses
//
// A direct connection is checked when it is dialled, after name resolution. A proxy resolves the
// name itself, so [Proxies.Check] does the following before each request:
//
//   - It looks the name up on this host. All addresses must pass the check that a direct connection
//     would have to pass.
//   - A name that only the proxy can resolve is accepted. That is usual in networks without
//     external DNS.
//   - The proxy may resolve the name differently. Therefore a host that another server refers to,
//     for example by a redirect, is accepted only if TLS verifies it, or if the URL contains its
//     address. The certificate proves that the proxy has reached the right server.
//
// # Secrets
//
// The URL of a proxy may contain a login. Errors contain only the proxy's host and port.
package route

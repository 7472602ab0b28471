package setup

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// With --proxy the node becomes dockerd's proxy, and takes over the proxy that dockerd had.

// dropInFile sets the proxy of a docker that cannot have one in daemon.json. systemd reads drop-ins
// in the order of their names, and this one has to override the company's.
const dropInFile = "/etc/systemd/system/docker.service.d/zz-meshd.conf"

// notForProxy are addresses to which the node's proxy does not connect. Logging drivers get their
// credentials from a link-local address.
var notForProxy = []string{"localhost", "169.254.0.0/16"}

// companyProxy returns the proxy that dockerd has without meshd. old is the record of the last
// setup.
func (d dockerSetup) companyProxy(old record) clientsetup.Proxy {
	var inFile clientsetup.Proxy
	_ = json.Unmarshal([]byte(d.formerProxies(old)), &inFile) // docker reports an invalid value
	proxy := firstValues(proxyInFlags(d.daemon.Args), inFile, d.daemon.EnvProxy)
	if d.isOwnProxy(proxy.HTTPS) || !proxy.IsSet() && d.daemon.Version == "" {
		return old.Proxy // the drop-in hides it, or only the running daemon would show it
	}
	return proxy
}

// formerProxies returns the text of the user's own "proxies" in daemon.json, "" if there are none.
func (d dockerSetup) formerProxies(old record) string {
	if d.wroteProxies(old) {
		return old.FormerProxies
	}
	return string(d.settings.Proxies)
}

// wroteProxies reports whether the "proxies" in daemon.json are from setup.
func (d dockerSetup) wroteProxies(old record) bool {
	return len(old.Proxied) > 0 && d.isOwnProxy(d.settings.proxy().HTTPS)
}

func proxyInFlags(args daemons.Args) clientsetup.Proxy {
	get := func(flag string) string { return cmp.Or(args.Values(flag)...) }
	return clientsetup.Proxy{HTTP: get("--http-proxy"), HTTPS: get("--https-proxy"), NoProxy: get("--no-proxy")}
}

// firstValues takes each value from the first of the sources that has it, as dockerd does.
func firstValues(sources ...clientsetup.Proxy) (p clientsetup.Proxy) {
	for _, s := range sources {
		p = clientsetup.Proxy{HTTP: cmp.Or(p.HTTP, s.HTTP), HTTPS: cmp.Or(p.HTTPS, s.HTTPS), NoProxy: cmp.Or(p.NoProxy, s.NoProxy)}
	}
	return p
}

func (h host) isOwnProxy(address string) bool {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	return h.isMeshd(hostmirrors.Mirror{URL: address})
}

// proxyFor returns the proxy through which a client reaches a registry, "" for none.
func proxyFor(p clientsetup.Proxy, registry string, insecure bool) string {
	choose := (&httpproxy.Config{HTTPProxy: p.HTTP, HTTPSProxy: p.HTTPS, NoProxy: p.NoProxy}).ProxyFunc()
	proxy, _ := choose(&url.URL{Scheme: "https", Host: apiHost(registry)})
	if proxy == nil && insecure {
		proxy, _ = choose(&url.URL{Scheme: "http", Host: registry})
	}
	if proxy == nil {
		return ""
	}
	return proxy.Scheme + "://" + proxy.Host
}

// nodeAsProxy returns the proxy that dockerd gets. What bypassed the company's proxy bypasses the
// node too, unless the same entry covers a registry that has to go through the node.
func (h host) nodeAsProxy(r record) clientsetup.Proxy {
	exempt := slices.Clone(notForProxy)
	for _, entry := range append(strings.Split(r.Proxy.NoProxy, ","), h.loopbackNames()...) {
		entry = strings.TrimSpace(entry)
		covers := func(registry string) bool {
			return proxyFor(clientsetup.Proxy{HTTPS: h.url(), NoProxy: entry}, registry, false) == ""
		}
		if entry != "" && !slices.Contains(exempt, entry) && !slices.ContainsFunc(r.Proxied, covers) {
			exempt = append(exempt, entry)
		}
	}
	return clientsetup.Proxy{HTTP: h.url(), HTTPS: h.url(), NoProxy: strings.Join(exempt, ",")}
}

// loopbackNames returns the names to which /etc/hosts gives a loopback address, such as the host's
// own.
func (h host) loopbackNames() (names []string) {
	text, _ := readFile(h.path("/etc/hosts"))
	for line := range strings.Lines(strings.ToLower(string(text))) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 1 && isLoopback(words[0]) {
			names = append(names, words[1:]...)
		}
	}
	return names
}

// proxyPlace is where dockerd learns that the node is its proxy.
type proxyPlace int

const (
	nowhere proxyPlace = iota // it needs no proxy, or its flags name the node already
	inDaemonFile
	inDropIn
)

func (d dockerSetup) proxyPlace(r record) (proxyPlace, error) {
	flags := proxyInFlags(d.daemon.Args)
	for _, registry := range r.Proxied {
		if isLoopback(registry) || slices.Contains(d.loopbackNames(), hostOf(registry)) {
			return nowhere, fmt.Errorf("%s is on this host's loopback, to which the node's proxy does not connect", registry)
		}
	}
	switch {
	case len(r.Proxied) == 0, d.isOwnProxy(flags.HTTPS):
		return nowhere, nil
	case flags != clientsetup.Proxy{}:
		return nowhere, fmt.Errorf(`dockerd has flags for a proxy, which setup cannot override. Move them to "proxies" in %s, and restart docker`, d.install.daemon)
	case d.settings.otherFile:
		return inDropIn, nil
	case d.daemon.KnowsProxies(), d.settings.Proxies != nil, d.install.snap:
		return inDaemonFile, nil
	}
	return inDropIn, nil
}

// proxiesLayer returns the change of "proxies" in daemon.json from the old record to the new one.
func (d dockerSetup) proxiesLayer(old, r record, place proxyPlace) layer {
	set := func(value string) func([]byte) ([]byte, error) {
		path := d.install.daemon
		return keepMark(orUTF16(path, func(text []byte) ([]byte, error) { return setMember(path, text, proxiesKey, value) }))
	}
	l := layer{reload: d.install.restart}
	if d.wroteProxies(old) {
		l.remove = set(old.FormerProxies)
	}
	if place == inDaemonFile {
		value, _ := json.Marshal(d.nodeAsProxy(r)) // strings always marshal
		l.add = set(string(value))
	}
	return l
}

func (d dockerSetup) dropInPart(r record, place proxyPlace) part {
	proxy := d.nodeAsProxy(r)
	line := func(name, value string) string {
		return fmt.Sprintf("Environment=%q", name+"="+strings.ReplaceAll(value, "%", "%%"))
	}
	p := blockPart(d.path(dropInFile), []string{
		"[Service]", line("HTTP_PROXY", proxy.HTTP), line("HTTPS_PROXY", proxy.HTTPS), line("NO_PROXY", proxy.NoProxy),
	})
	p.reload = restartWithDropIn
	p.unwanted = place != inDropIn
	return p
}

const restartWithDropIn = "systemctl daemon-reload && systemctl restart docker"

// caParts returns the parts that make docker trust the node's CA for the proxied registries.
func (d dockerSetup) caParts(old, r record) (parts []part) {
	_, certificate, unreadable := caDir{d.path(d.dataDir)}.certificate()
	for _, registry := range sortedSet(old.Proxied, r.Proxied) {
		// docker login reads only the first of these folders.
		for _, dir := range sortedSet([]string{filepath.Join(d.install.certs, registry), d.ownFolder(d.install.certs, registry)}) {
			p := filePart(filepath.Join(dir, caName), certificate)
			p.unwanted = !slices.Contains(r.Proxied, registry)
			p.add = func(old []byte) ([]byte, error) {
				if unreadable != nil && old != nil {
					return old, nil // an earlier setup had the right --data-dir
				}
				return certificate, cmp.Or(unreadable, checkUsesCAFile(dir))
			}
			parts = append(parts, p)
		}
	}
	return parts
}

// checkUsesCAFile returns an error if the user's hosts.toml keeps docker from using the node's CA.
func checkUsesCAFile(dir string) error {
	file := filepath.Join(dir, hostsFile)
	text, _ := readTOML(file)
	if hasUsersText(file) && !bytes.Contains(text, []byte(caName)) {
		return fmt.Errorf("%s decides which CAs docker trusts. Add %q to its ca, and run setup again", file, caName)
	}
	return nil
}

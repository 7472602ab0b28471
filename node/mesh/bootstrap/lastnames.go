package bootstrap

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
)

// nameComment begins a line of the peers file that says where a name has led.
const nameComment = "# name "

// lastNames remembers the last addresses of each host name in --bootstrap, also across a restart.
// The nodes at these addresses stay trusted while the name cannot be resolved, because a site may
// lose its name server together with its registry. The zero value is empty. It may be used
// concurrently.
type lastNames struct {
	mu     sync.Mutex // guards byName
	byName map[string]*hostName
}

// of returns the entry of a name, which it makes if there is none.
func (l *lastNames) of(name string) *hostName {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byName == nil {
		l.byName = make(map[string]*hostName)
	}
	if l.byName[name] == nil {
		l.byName[name] = newHostName()
	}
	return l.byName[name]
}

func (l *lastNames) all() map[string]*hostName {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.byName)
}

// parse takes in the lines of a peers file. It is called before all other methods.
func (l *lastNames) parse(text []byte) {
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, nameComment); ok {
			name, at, _ := strings.Cut(strings.TrimSpace(rest), " ")
			full, err := multiaddr.NewMultiaddr(at)
			if e, ok := endpointOf(full); err == nil && ok {
				l.of(name).seen[e] = time.Time{}
			}
		}
	}
}

// withIDs adds to each target the id of the node that has answered at its address. So another node
// that gets the address later is not taken for the node that the name has led to.
func (b *Bootstrapper) withIDs(targets []target) (out []target) {
	for _, t := range targets {
		out = append(out, target{t.addr, cmp.Or(t.id, b.answers.of(t.addr).id)})
	}
	return out
}

// lastNamesText returns the lines for the peers file.
func (b *Bootstrapper) lastNamesText() string {
	var lines []string
	for name, n := range b.lastNames.all() {
		for _, t := range b.withIDs(n.targets(anyEndpoint)) {
			line := nameComment + name + " " + t.addr.String()
			if t.id != "" {
				line += "/p2p/" + t.id.String()
			}
			lines = append(lines, line+"\n")
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// trustedTargets returns the addresses of --bootstrap that decide which nodes are trusted. Unlike
// targets, it returns only the wanted addresses of a name, and looks the name up only if the last
// result does not meet the need. If the name server fails or is slow, it uses the last result,
// however old that is.
func (b *Bootstrapper) trustedTargets(ctx context.Context, need need, wanted func(endpoint) bool) []target {
	targets, _ := b.targetsBy(ctx, func(ctx context.Context, t target) ([]target, error) {
		return b.resolveTrusted(ctx, t, need, wanted), nil
	})
	return targets
}

// resolveTrusted is the part of trustedTargets for one configured address.
func (b *Bootstrapper) resolveTrusted(ctx context.Context, t target, need need, wanted func(endpoint) bool) []target {
	if !madns.Matches(t.addr) {
		return []target{t}
	}
	name, timeout := b.lastNames.of(t.addr.String()), askAgainAfter
	if !name.hasAny(anyEndpoint) {
		timeout = resolveTimeout
	}
	err := b.refresh(ctx, t.addr, need, timeout)
	found := onlyNode(t.id, name.targets(func(e endpoint) bool { return t.id != "" || wanted(e) }))
	if err != nil {
		return b.withIDs(found)
	}
	return found
}

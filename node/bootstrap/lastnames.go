package bootstrap

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

// nameComment begins a line of the peers file that says where a name has led.
const nameComment = "# name "

// lastNames remembers where each host name in --bootstrap has led last, also over a restart. The nodes
// there stay trusted while the name cannot be resolved: a site may lose its name server together with
// its registry. The zero value is empty. It may be used concurrently.
type lastNames struct {
	mu     sync.Mutex // guards byName
	byName map[string][]target
}

func (l *lastNames) set(name string, targets []target) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byName == nil {
		l.byName = make(map[string][]target)
	}
	l.byName[name] = targets
}

func (l *lastNames) all() map[string][]target {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.byName)
}

// parse takes in the lines of a peers file.
func (l *lastNames) parse(text []byte) {
	l.byName = make(map[string][]target)
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, nameComment); ok {
			name, at, _ := strings.Cut(strings.TrimSpace(rest), " ")
			full, err := multiaddr.NewMultiaddr(at)
			if addr, id := peer.SplitAddr(full); err == nil && len(addr) == 2 {
				l.byName[name] = append(l.byName[name], target{addr, id})
			}
		}
	}
}

// withIDs adds the ids of the nodes that have answered at some addresses. Another node that gets such
// an address is not the one that the name has led to.
func (b *Bootstrapper) withIDs(targets []target) (out []target) {
	for _, t := range targets {
		out = append(out, target{t.addr, cmp.Or(t.id, b.answers.of(t.addr).id)})
	}
	return out
}

// lastNamesText returns the lines for the peers file.
func (b *Bootstrapper) lastNamesText() string {
	var lines []string
	for name, targets := range b.lastNames.all() {
		for _, t := range b.withIDs(targets[:min(len(targets), maxTargets)]) {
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

// resolveOrRecall is resolve for questions of trust. If the name server fails or is slow, the last
// result counts.
func (b *Bootstrapper) resolveOrRecall(ctx context.Context, t target) ([]target, error) {
	last := b.lastNames.all()[t.addr.String()]
	if len(last) == 0 {
		return b.resolve(ctx, t)
	}
	ctx, cancel := context.WithTimeout(ctx, askAgainAfter)
	defer cancel()
	if now, err := b.resolve(ctx, t); err == nil {
		return now, nil
	}
	return b.withIDs(last), nil
}

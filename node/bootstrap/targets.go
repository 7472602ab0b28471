package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/meshd-project/meshd/internal/fileperm"
)

const (
	maxTargets     = 256     // addresses looked at in one round
	maxFile        = 4 << 20 // bytes
	resolveTimeout = 5 * time.Second
)

// target is an address to try.
type target struct {
	addr multiaddr.Multiaddr
	id   peer.ID // "" if not known
}

// targets returns the addresses that the values of --bootstrap lead to.
func (b *Bootstrapper) targets(ctx context.Context) ([]target, []error) {
	return b.firstTargets(ctx, maxTargets, b.resolve)
}

type resolveFunc func(context.Context, target) ([]target, error)

// firstTargets is targets with another limit, and another way to resolve names.
func (b *Bootstrapper) firstTargets(ctx context.Context, limit int, resolve resolveFunc) (out []target, errs []error) {
	seen := make(map[string]bool)
	add := func(ts []target, err error) {
		if err != nil {
			errs = append(errs, err)
		}
		for _, t := range ts {
			if key := t.addr.String() + t.id.String(); !seen[key] && len(out) < limit {
				seen[key] = true
				out = append(out, t)
			}
		}
	}
	for _, s := range b.specs {
		switch s.kind {
		case kindAddr:
			add(resolve(ctx, s.target))
		case kindFile:
			add(readFile(ctx, s.path, resolve))
		}
	}
	return out, errs
}

// resolve replaces an address that has a DNS name by the addresses to which that leads.
func (b *Bootstrapper) resolve(ctx context.Context, t target) ([]target, error) {
	if !madns.Matches(t.addr) {
		return []target{t}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	b.firstName.noteQuestion()
	addrs, err := b.Resolver.Resolve(ctx, t.addr)
	if err != nil {
		return nil, fmt.Errorf("resolve %s: %w", t.addr, err)
	}
	b.firstName.noteAnswer()
	var out []target
	for _, a := range addrs {
		transport, id := peer.SplitAddr(a)
		if len(transport) == 2 && !madns.Matches(transport) && (t.id == "" || id == "" || t.id == id) {
			out = append(out, target{transport, cmp.Or(t.id, id)})
		}
	}
	b.lastNames.set(t.addr.String(), slices.SortedFunc(slices.Values(out), func(a, b target) int { return a.addr.Compare(b.addr) }))
	return out, nil
}

// readFile reads one multiaddr a line. It skips empty lines and those that start with #, and
// returns an error for each bad line beside the good ones.
func readFile(ctx context.Context, path string, resolve resolveFunc) ([]target, error) {
	text, err := fileperm.ReadText(path, maxFile)
	if err != nil {
		return nil, err
	}
	var out []target
	var errs []error
	n := 0
	for line := range strings.Lines(string(text)) {
		n++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		spec, err := parseAddr(line)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s line %d: %w", path, n, err))
			continue
		}
		ts, err := resolve(ctx, spec.target)
		if err != nil {
			errs = append(errs, err)
		}
		out = append(out, ts...)
	}
	return out, errors.Join(errs...)
}

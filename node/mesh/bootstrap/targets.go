package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/meshd-project/meshd/internal/fileperm"
)

const (
	maxTargets     = 1 << 14 // addresses of --bootstrap that count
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
	return b.targetsBy(ctx, b.resolve)
}

type resolveFunc func(context.Context, target) ([]target, error)

// targetsBy is targets with another way to resolve names.
func (b *Bootstrapper) targetsBy(ctx context.Context, resolve resolveFunc) (out []target, errs []error) {
	seen := make(map[string]bool)
	add := func(ts []target, err error) {
		if err != nil {
			errs = append(errs, err)
		}
		for _, t := range ts {
			if key := t.addr.String() + t.id.String(); !seen[key] && len(out) < maxTargets {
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
	if err := b.refresh(ctx, t.addr, need{lacks: lacksNothing}, resolveTimeout); err != nil {
		return nil, fmt.Errorf("resolve %s: %w", t.addr, err)
	}
	return onlyNode(t.id, b.lastNames.of(t.addr.String()).targets(anyEndpoint)), nil
}

// onlyNode returns the targets at which a node may be, each with its id. If id is "", it returns all.
func onlyNode(id peer.ID, targets []target) (out []target) {
	for _, t := range targets {
		if id == "" || t.id == "" || t.id == id {
			out = append(out, target{t.addr, cmp.Or(id, t.id)})
		}
	}
	return out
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

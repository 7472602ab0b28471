package files

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/internal/verified"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// Registry is the registry name that messages between nodes use for the origins of files. No host
// can have this name (RFC 6761). Files with a digest have a name below it (registryOf).
const Registry = "file.invalid"

// IsRegistry reports whether a registry name is Registry or below it, so that it means files.
func IsRegistry(registry string) bool {
	return registry == Registry || strings.HasSuffix(registry, "."+Registry)
}

// originRef returns what peers are told about the origin of a file: the id of this node, which
// knows the URL.
func (f *Files) originRef() swarm.OriginRef {
	return swarm.OriginRef{Registry: Registry, Repository: hex.EncodeToString([]byte(f.mesh.Host.ID()))}
}

// sourceNode returns the id of the node that made an originRef, which knows the URL.
func sourceNode(o swarm.OriginRef) (peer.ID, error) {
	raw, err := hex.DecodeString(o.Repository)
	if err != nil {
		return "", fmt.Errorf("%w: invalid node id %q", errUnknownFile, o.Repository)
	}
	id, err := peer.IDFromBytes(raw)
	if err != nil {
		return "", fmt.Errorf("%w: %w", errUnknownFile, err)
	}
	return id, nil
}

// Listed reports whether this node reads files for peers: those of the hub, and others if
// Config.Allow lists at least one host. registry is the one that IsRegistry accepted.
func (f *Files) Listed(registry string) bool {
	if registry == oci.EncodedModelHub {
		return f.cfg.Hub != nil
	}
	return len(f.cfg.Allow) > 0
}

// Blob reads a file from its origin. It implements exchange.Origin's Blob for registries that
// IsRegistry accepts. content is the file's name, or its digest.
func (f *Files) Blob(ctx context.Context, o swarm.OriginRef, content digest.Digest, off, n int64) (exchange.OriginBody, error) {
	name, err := store.Name(o.Registry, content)
	if err != nil {
		return exchange.OriginBody{}, fmt.Errorf("%w: %w", errUnknownFile, err)
	}
	src, err := f.findSource(ctx, o, name)
	if err != nil {
		return exchange.OriginBody{}, err
	}
	return src.read(ctx, name, off, n)
}

// CheckPublic returns nil if the hub gives a large file to a request without a token: a public model may
// name the digest of a private file. It does nothing for other files, whose names say who may have
// them, and whose URLs may be good for one request.
func (f *Files) CheckPublic(ctx context.Context, o swarm.OriginRef, content digest.Digest) error {
	if o.Registry != oci.EncodedModelHub || store.IsFile(content) {
		return nil
	}
	name, _ := store.Scoped(o.Registry, content)
	src, err := f.findSource(ctx, o, name)
	if err != nil || src.isPrivate() {
		return errUnknownFile
	}
	body, err := src.send(ctx, 0, 1)
	if err != nil {
		return err
	}
	return body.Close()
}

// OriginErrorKind classifies an error of Blob for the exchange, which decides by the kind what to
// do next. It also returns how long the origin asked to wait. The last result is false if the
// error is not about a file.
func OriginErrorKind(err error) (swarm.OriginErrorKind, time.Duration, bool) {
	var retry time.Duration
	var e *file.Error
	if errors.As(err, &e) {
		retry = e.RetryAfter
	}
	for _, row := range originErrors {
		if errors.Is(err, row.err) {
			return row.kind, retry, true
		}
	}
	return 0, 0, false
}

// originErrors has the kind of each error of Blob. The first match counts. A file that has changed
// has the kind "refused" and not "not found", because the node that asked for it is not to blame.
var originErrors = []struct {
	err  error
	kind swarm.OriginErrorKind
}{
	{errHubRefuses, swarm.OriginRefused},
	{verified.ErrMismatch, swarm.OriginRefused},
	{file.ErrNoRange, swarm.OriginNoRange},
	{file.ErrChanged, swarm.OriginRefused},
	{file.ErrRefused, swarm.OriginRefused},
	{errPersonal, swarm.OriginRefused},
	{errUnknownFile, swarm.OriginRefused},
	{file.ErrURL, swarm.OriginRefused},
	{file.ErrUnauthorized, swarm.OriginUnauthorized},
	{file.ErrNotFound, swarm.OriginNotFound},
	{file.ErrThrottled, swarm.OriginThrottled},
	{file.ErrInvalid, swarm.OriginInvalid},
	{file.ErrTimeout, swarm.OriginUnreachable},
	{file.ErrUnreachable, swarm.OriginUnreachable},
}

// control returns a check of the address of a new connection. The check refuses this node's own
// addresses, allows the others that listed accepts, and leaves the decision about all remaining
// ones to Config.Control.
func (f *Files) control(listed func(netip.AddrPort) bool) func(string, string, syscall.RawConn) error {
	return func(network, address string, c syscall.RawConn) error {
		if f.cfg.Own != nil {
			if err := f.cfg.Own(network, address, c); err != nil {
				return fmt.Errorf("%w: %w", file.ErrRefused, err)
			}
		}
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return &net.AddrError{Err: "not an address", Addr: address}
		}
		if listed(to) || f.cfg.Control == nil {
			return nil
		}
		return f.cfg.Control(network, address, c)
	}
}

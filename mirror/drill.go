package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/access"
)

// Drill answers the requests of one pull as the mirror would if the registry were away now. It runs
// the mirror's own code on a copy of grants and tags, which has no way to a registry. So it cannot
// make a later outage serve an older tag. Only one goroutine may use it.
type Drill struct {
	live   *Mirror
	away   *Mirror // the copy
	peers  drillPeers
	client caller

	until   time.Time
	namedBy string
}

// NewDrill begins a drill for a repository. authorization is the client's header for the registry,
// "" for none. Close the drill after use.
func (m *Mirror) NewDrill(ref oci.Ref, authorization string) *Drill {
	ref.Registry = canonicalHost(ref.Registry)
	live, rules := m.manifests, m.access.WithoutRegistry()
	d := &Drill{live: m, peers: drillPeers{Peers: live.peers}, client: caller{Ref: ref, Auth: authorization}}
	d.away = &Mirror{blobs: m.blobs, access: rules, manifests: &manifests{
		hasher: live.hasher, docs: live.docs, private: live.private, vouchers: live.vouchers,
		access: rules, tags: newTagTable(live.hasher, m.cfg.MaxTags), stats: new(counters),
		logOutage: func(string, ...any) {},
	}}
	if live.peers != nil {
		d.away.manifests.peers = &d.peers
	}
	return d
}

// Close ends the drill.
func (d *Drill) Close() { d.away.access.Close() }

// Until returns when the first of the answers so far stops serving, or zero if none does.
func (d *Drill) Until() time.Time { return d.until }

// NamedBy returns the peer id of the trusted node that has answered for the registry, if any.
func (d *Drill) NamedBy() string { return d.namedBy }

// Manifest returns the manifest that the client would get for a tag or digest. It fetches the
// manifest from peers if need be. The caller must not change data.
func (d *Drill) Manifest(ctx context.Context, reference string) (_ digest.Digest, mediaType string, data []byte, err error) {
	q := manifestQuery{caller: d.client, reference: reference, runtime: d.live.origin.HostRuntime(d.client.Ref.Registry), accept: oci.AcceptAll}
	if last, ok := d.live.manifests.tags.get(q.Ref, reference, q.runtime); ok {
		d.away.manifests.tags.set(q, last.Digest, last.At)
	}
	if sum, err := oci.ParseDigest(reference); err == nil {
		q.digest = sum
	}
	d.peers.lacked = ""
	doc, err := d.away.manifests.inOutage(ctx, q, access.ErrAway)
	switch {
	case err == nil && !doc.missing:
		d.limit(doc.until)
		d.namedBy = cmp.Or(d.namedBy, doc.from)
		return doc.digest, doc.mediaType, doc.data, nil
	case q.digest != "" || d.peers.lacked != "":
		return "", "", nil, fmt.Errorf("no host has the manifest %s for this client", cmp.Or(q.digest, d.peers.lacked))
	}
	return "", "", nil, fmt.Errorf("neither this host nor a trusted node can resolve the tag %s for this client", reference)
}

// Names says under which names a pull looks for a blob.
type Names struct{ Public, Private bool }

// Blob returns an error if the client would be refused a blob of the manifests so far.
func (d *Drill) Blob(ctx context.Context, blob digest.Digest) (Names, error) {
	rules := d.away.access
	g, err := rules.HeadBlob(ctx, d.client, blob) // unlike AllowBlob, it tells when the grant ends
	if err != nil {
		return Names{}, err
	}
	d.limit(g.Until)
	want := d.away.wantFor(ctx, d.client, blob, g)
	_, here := d.away.blobs.Stat(blob)
	names := Names{Public: here || want.Authorization == "", Private: want.FromPeers || want.Authorization != ""}
	return names, d.away.confirm(ctx, d.client, want, g)
}

func (d *Drill) limit(until time.Time) {
	if !until.IsZero() && (d.until.IsZero() || until.Before(d.until)) {
		d.until = until
	}
}

// drillPeers are the other nodes, as they would be if they could not reach the registry either.
type drillPeers struct {
	Peers
	lacked digest.Digest // the manifest that they did not deliver
}

func (p *drillPeers) Tag(context.Context, oci.Ref, string, Runtime, time.Duration) (Tag, error) {
	return Tag{}, access.ErrAway
}

func (p *drillPeers) Manifest(ctx context.Context, want BlobWant) ([]byte, error) {
	data, err := p.Peers.Manifest(ctx, want)
	if err != nil {
		p.lacked = want.Digest
	}
	return data, err
}

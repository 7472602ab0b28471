package histories

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/send"
	"github.com/meshd-project/meshd/seed/copies"
	"github.com/meshd-project/meshd/seed/preheat"
)

// In memory, a process stands in for the store and the exchange: it finds a name on the disk of any
// running node, or else reads it from the registry.

var errNowhere = errors.New("no node has it")

func nameOf(ref oci.Ref, d digest.Digest) digest.Digest {
	return digest.FromString(ref.Encoded().Registry + " " + d.String())
}

// storedBlob is a copy on a disk.
type storedBlob struct {
	data   []byte
	public bool
}

func (d *disk) stored(name digest.Digest) (storedBlob, bool) {
	value, _ := d.blobs.Load(name)
	b, ok := value.(storedBlob)
	return b, ok
}

func (d *disk) read(c fetch.Copy) ([]byte, bool) {
	b, ok := d.stored(c.Name)
	return b.data, ok && (b.public || c.Private)
}

// write stores a blob. A copy that was public stays so.
func (d *disk) write(name digest.Digest, b storedBlob) {
	old, _ := d.stored(name)
	b.public = b.public || old.public
	d.blobs.Store(name, b)
}

// stored returns a blob of any running node. It is public if one of them says so.
func (c *inMemory) stored(name digest.Digest) (found storedBlob, ok bool) {
	for p := range c.processes {
		if b, here := p.stored(name); here && !found.public {
			found, ok = b, true
		}
	}
	return found, ok
}

// find gets what a want names. fromOrigin reads it from the registry, which also confirms that a
// private copy is public.
func (p *process) find(w fetch.Request, fromOrigin func() (*http.Response, error)) ([]byte, error) {
	name := nameOf(w.Ref, w.Digest)
	if data, ok := p.read(fetch.Copy{Name: name, Private: w.IsPrivate()}); ok {
		return data, nil
	}
	if b, ok := p.cluster.stored(name); ok && (b.public || w.IsPrivate()) {
		p.write(name, b)
		return b.data, nil
	}
	if !w.From.Has(fetch.Origin) {
		return nil, errNowhere
	}
	resp, err := fromOrigin()
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	p.write(name, storedBlob{data, w.Authorization == ""})
	return data, err
}

func (p *process) findPart(ctx context.Context, w fetch.Request, kind string) ([]byte, error) {
	return p.find(w, func() (*http.Response, error) {
		return p.client.Do(ctx, origin.Request{Ref: w.Ref, Path: kind + w.Digest.String(), Authorization: w.Authorization})
	})
}

// names.Disk and names.Content:

func (p *process) Get(ref oci.Ref, d digest.Digest, private bool) (string, []byte, bool) {
	data, ok := p.read(fetch.Copy{Name: nameOf(ref, d), Private: private})
	return "", data, ok
}

func (p *process) Put(ref oci.Ref, d digest.Digest, _ string, data []byte, private bool) error {
	p.write(nameOf(ref, d), storedBlob{data, !private})
	return nil
}

func (*process) Use(oci.Ref, digest.Digest) {}

func (p *process) AnyConnected(context.Context) bool {
	return len(slices.Collect(p.cluster.processes)) > 1
}

// HasSeeds matters only to a node that gets no connection to a registry. No history has such a node.
func (p *process) HasSeeds() bool { return false }

func (p *process) Manifest(ctx context.Context, w fetch.Request) ([]byte, error) {
	data, err := p.findPart(ctx, w, "manifests/")
	if _, public := p.Stat(w.Ref, w.Digest); err == nil && public {
		p.cluster.offer(w.Ref, data)
	}
	return data, err
}

func (p *process) CheckPublic(ctx context.Context, ref oci.Ref, d digest.Digest) error {
	b, ok := p.stored(nameOf(ref, d))
	if !ok || b.public {
		return nil
	}
	_, err := p.client.HeadBlob(ctx, origin.BlobRequest{Ref: ref, Digest: d, Final429: true})
	p.write(nameOf(ref, d), storedBlob{b.data, err == nil})
	return err
}

// names.Inventory:

func (*process) Name(ref oci.Ref, d digest.Digest) digest.Digest { return nameOf(ref, d) }

func (p *process) IsHere(c fetch.Copy) bool {
	_, ok := p.read(c)
	return ok
}

func (p *process) Count(_ context.Context, blobs []fetch.Copy) (found int) {
	for _, c := range blobs {
		if p.cluster.has(c) {
			found++
		}
	}
	return found
}

func (c *inMemory) has(wanted fetch.Copy) bool {
	b, ok := c.stored(wanted.Name)
	return ok && (b.public || wanted.Private)
}

// copies.Attestations:

// offer tells the seed of a public manifest that a host has fetched.
func (c *inMemory) offer(ref oci.Ref, data []byte) {
	if p := c.running[seed].Load(); p != nil {
		p.attestations.Copied(copies.Blob{Ref: ref, Digest: digest.FromBytes(data)}, data)
	}
}

func (c *inMemory) needsAttestations() bool {
	return slices.ContainsFunc(slices.Collect(c.processes), func(p *process) bool { return p.mirror.Names().NeedsAttestations() })
}

func (p *process) fetchAttestation(ctx context.Context, attestation oci.Image, _ bool) error {
	r := p.mirror.Names()
	return r.InBackground(ctx, attestation.Ref, false, func() error {
		_, err := r.LookupArtifact(ctx, attestation, "")
		return err
	})
}

// content.Mesh and hub.Files:

type blob []byte

func (b blob) Size() int64 { return int64(len(b)) }
func (blob) Close() error  { return nil }

func (b blob) WriteRange(_ context.Context, w io.Writer, _, _ int64) error {
	_, err := w.Write(b)
	return err
}

func (p *process) Open(ctx context.Context, w fetch.Request) (send.Content, error) {
	data, err := p.findPart(ctx, w, "blobs/")
	return blob(data), err
}

func (p *process) Stat(ref oci.Ref, d digest.Digest) (int64, bool) {
	data, ok := p.read(fetch.Copy{Name: nameOf(ref, d)})
	return int64(len(data)), ok
}

func (*process) Has(fetch.Request) bool                          { return false }
func (*process) SizeFromRanges(fetch.Request) int64              { return -1 }
func (*process) HasRoom([]fetch.Request) bool                    { return true }
func (*process) Offered(context.Context, fetch.Request) bool     { return false }
func (*process) WorthPieces(context.Context, fetch.Request) bool { return true }
func (*process) IsQueued(context.Context, oci.Ref) bool          { return false }
func (*process) Expects(context.Context, fetch.Request) bool     { return false }
func (*process) Joined() bool                                    { return true }

func (*process) AwaitTurn(context.Context, fetch.Request, time.Duration) func() { return func() {} }
func (*process) NewKeeper(fetch.Request) exchange.Keeper                        { return nil }

func (*process) HubDigest(f hub.File) digest.Digest { return digest.FromString(f.Git) }

func (p *process) HubFile(f hub.File, a hub.Access) (gateway.File, error) {
	return hubFile{p, f, a}, nil
}

type hubFile struct {
	at *process
	hub.File
	hub.Access
}

func (f hubFile) Info() gateway.Info     { return gateway.Info{Tag: f.Git, Size: f.Size} }
func (hubFile) Waiting() gateway.Waiting { return gateway.Waiting{} }

func (f hubFile) Open(ctx context.Context, _, _ int64) (send.Content, error) {
	w := fetch.Request{Ref: oci.ModelRef(model), Digest: f.at.HubDigest(f.File), From: fetch.Mesh}
	if f.Private {
		w.Authorization, w.Private = f.Authorization, f.FromPeers
	}
	if w.Private {
		w.From = fetch.Peers
	}
	data, err := f.at.find(w, func() (*http.Response, error) {
		q := httptest.NewRequestWithContext(ctx, http.MethodGet, "https://"+oci.ModelHub+f.Path, nil)
		q.Header.Set("Authorization", w.Authorization)
		resp, err := f.at.transport.RoundTrip(q)
		if err == nil && resp.StatusCode == http.StatusTooManyRequests {
			q.Header.Set("Authorization", f.Authorization)
			resp, err = f.at.transport.RoundTrip(q)
		}
		if err != nil {
			return nil, err
		}
		if resp.StatusCode != http.StatusOK {
			return nil, &gateway.Error{Status: resp.StatusCode, Err: errNowhere, Origin: &gateway.Answer{Status: resp.StatusCode, Header: resp.Header}}
		}
		return resp, nil
	})
	return blob(data), err
}

// pins implements names.Pins, as backend.Pins does.
type pins struct {
	mu  sync.Mutex // guards all
	all []names.Pin
}

// put adds a pin, or replaces the one with the same name.
func (p *pins) put(pin names.Pin) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = slices.DeleteFunc(p.all, func(old names.Pin) bool { return old.Image == pin.Image })
	p.all = append(p.all, pin)
}

func (p *pins) List() []names.Pin {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.all)
}

func (p *pins) Save(changed []names.Pin) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pin := range changed {
		for i, stored := range p.all {
			if stored.Image == pin.Image && stored.SamePin(pin.PinNote) {
				p.all[i].PinNote = pin.PinNote
			}
		}
	}
	return nil
}

// contentsOf lists the parts of an image, whose manifests lookUp returns.
func contentsOf(i oci.Image, lookUp manifests) (preheat.Contents, error) {
	return preheat.ContentsOf(context.Background(), i, []string{preheat.HostPlatform()}, lookUp)
}

// manifests is a preheat.Reader that lists no referrers.
type manifests func(context.Context, oci.Image) (names.Document, error)

func (lookUp manifests) Manifest(ctx context.Context, i oci.Image, _ string) (preheat.Document, error) {
	doc, err := lookUp(ctx, i)
	return preheat.Document{Digest: doc.Digest, MediaType: doc.MediaType, Data: doc.Data}, err
}

func (manifests) Referrers(context.Context, oci.Image, string, bool) (preheat.Referrers, error) {
	return preheat.Referrers{}, errors.ErrUnsupported
}

// fetch makes the calls of a preheat or a pin.
func (c *inMemory) fetch(node int, i oci.Image, pin bool) error {
	p, ctx := c.running[node].Load(), context.Background()
	r := p.mirror.Names()
	auth, _ := r.Authorization(ctx, i.Ref)
	parts, err := contentsOf(i, func(ctx context.Context, i oci.Image) (names.Document, error) { return r.Lookup(ctx, i, auth) })
	if err != nil {
		return err
	}
	made := names.Pin{Image: i, Private: !r.Public(ctx, i, auth, parts.Digest, parts.Layers[0].Digest)}
	for _, d := range parts.Documents {
		made.Manifests = append(made.Manifests, d.Digest)
		if pin || !made.Private {
			p.write(nameOf(i.Ref, d.Digest), storedBlob{d.Data, !made.Private})
		}
	}
	if pin {
		made.PinNote = r.NoteFor(i, parts.Digest, nil, made.Manifests)
		p.pins.put(made)
		r.PinsChanged()
	}
	if !made.Private && !i.Model {
		auth = ""
	}
	for _, l := range parts.Layers {
		if files, _ := p.hub.Layer(i.Repository, l.Digest, auth); i.Model {
			_, err = files[0].Open(ctx, 0, -1)
		} else {
			_, err = p.findPart(ctx, fetch.Request{Ref: i.Ref, Digest: l.Digest, Authorization: auth, From: fetch.Mesh}, "blobs/")
			r.ConfirmFetched(ctx, names.Caller{Ref: i.Ref, Auth: auth}, l.Digest)
		}
		if err != nil {
			return err
		}
	}
	i.Digest = parts.Digest
	r.Fetched(ctx, i, nil, made.Private, auth)
	return nil
}

// doctor makes the calls of meshd doctor --outage.
func (c *inMemory) doctor(node int, i oci.Image, password string) (ok bool, until time.Time) {
	p := c.running[node].Load()
	outageCheck := p.mirror.Names().NewOutageCheck(names.Caller{Ref: i.Ref, Auth: authorization(strings.TrimPrefix(i.Repository, "models/"), password)})
	defer outageCheck.Close()
	parts, err := contentsOf(i, outageCheck.Manifest)
	for _, l := range parts.Layers {
		wanted, allowed := outageCheck.Blob(context.Background(), l.Digest)
		if !allowed || !c.has(wanted) {
			return false, until
		}
	}
	return err == nil, outageCheck.Until
}

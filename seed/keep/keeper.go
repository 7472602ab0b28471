package keep

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/crashes"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/seed/preheat"
)

var log = logging.Logger("meshd/keep")

// Images fetches images to this node. *preheat.Manager implements it.
type Images interface {
	// Find returns the request with the digest that its image has now, and whether that is here.
	Find(ctx context.Context, r preheat.Request) (preheat.Request, bool, error)
	// FetchHere fetches an image, and has the runtime unpack it if the request says so.
	FetchHere(ctx context.Context, r preheat.Request) error
}

// Config configures a Keeper. Its functions must be safe for concurrent use.
type Config struct {
	File string // stores the wishes; File.running counts crashes
	Self preheat.Member
	// Members returns the other known nodes.
	Members func() []preheat.Member
	// Settled is closed when the node has joined the mesh, or has stopped waiting for that. Only then
	// does it fetch images.
	Settled <-chan struct{}
	Own     []string // images that this node keeps by its configuration
	Unpack  bool     // whether the operator allows to unpack images here
	// DefaultRegistry is that of names in Own without one.
	DefaultRegistry string
}

// Keeper has all wishes of the mesh, and fulfils those for this node.
type Keeper struct {
	cfg     Config
	host    host.Host
	images  Images
	own     []Wish
	crashes *crashes.Counter // by Wish.name
	running *share.Slots     // the tasks that this node works on, by registry
	turns   *share.Slots     // the nodes of the zone at work, by registry and image, if this node counts
	changed chan struct{}    // capacity 1: the peers have to hear of new wishes
	woken   chan struct{}    // capacity 1: there may be something to do

	mu    sync.Mutex // guards the fields below
	set   set
	tasks map[string]*task // by image: the wishes for this node
}

// New reads the wishes of an earlier run. Errors wrap preheat.ErrInvalid and are about Config.Own.
func New(cfg Config, h host.Host, i Images) (*Keeper, error) {
	k := &Keeper{
		cfg: cfg, host: h, images: i, set: make(set), tasks: make(map[string]*task), crashes: crashes.Open(cfg.File + ".running"),
		running: share.New(maxAllRunning, maxRunning), turns: share.New(maxTurns, maxRegistryTurns, atOnce),
		changed: make(chan struct{}, 1), woken: make(chan struct{}, 1),
	}
	for _, name := range cfg.Own {
		image, err := preheat.ParseImage(name, cfg.DefaultRegistry)
		w := Wish{Image: image.String(), Scope: preheat.ScopeAll, Unpack: cfg.Unpack}
		if err == nil {
			_, err = w.request()
		}
		if err != nil {
			return nil, err
		}
		k.own = append(k.own, w)
	}
	data, err := os.ReadFile(cfg.File)
	if err == nil {
		var old []Wish
		old, err = readMessage(bytes.NewReader(data))
		k.set.merge(old)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("cannot read the wishes of the last run: peers may have them", "err", err)
	}
	k.assign()
	return k, nil
}

// Run exchanges wishes with other nodes and fulfils them until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	defer ask.Serve(k.host, protocol, maxStreams, exchangeTimeout, k.answer)()
	defer ask.Serve(k.host, turnProtocol, maxTurnStreams, turnTime, k.answerTurn)()
	defer ask.Serve(k.host, oldTurnProtocol, maxTurnStreams, turnTime, k.answerOldTurn)()
	var parts errgroup.Group
	parts.Go(func() error { ask.Spread(ctx, k.host, k.changed, k.exchange); return nil })
	parts.Go(func() error { k.work(ctx); return nil })
	err := parts.Wait()
	for _, w := range k.own { // no command renews these wishes, so a restart does
		k.crashes.Forget(w.name())
	}
	return err
}

// Keep makes a wish, stores it and tells all nodes. It replaces the wish for the same image. Errors
// wrap preheat.ErrInvalid or preheat.ErrBusy.
func (k *Keeper) Keep(r preheat.Request) (Wish, error) {
	w := Wish{Image: r.Image.String(), Platforms: r.Platforms, Scope: r.Scope, Unpack: r.Unpack}
	if r, err := w.request(); err != nil {
		return w, err
	} else {
		w.Scope = r.Scope
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if old, ok := k.set[w.Image]; !ok || old.Ended {
		live := 0
		for _, o := range k.set {
			if !o.Ended {
				live++
			}
		}
		if live >= maxWishes {
			return w, fmt.Errorf("%w: %d images are kept already", preheat.ErrBusy, live)
		}
	}
	return w, k.put(&w)
}

// End ends the wish for an image on all nodes. What they have fetched stays. It fails with
// preheat.ErrNotFound if there is none.
func (k *Keeper) End(i preheat.Image) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	w, ok := k.set[i.String()]
	switch {
	case ok && !w.Ended:
		return k.put(&Wish{Image: w.Image, Ended: true})
	case slices.ContainsFunc(k.own, func(o Wish) bool { return o.Image == i.String() }):
		return fmt.Errorf("%w: %s is kept by the configuration of hosts (--preheat-image)", preheat.ErrInvalid, i)
	}
	return fmt.Errorf("%w: %s is not kept", preheat.ErrNotFound, i)
}

// put gives a wish the next version and adds it to the set. mu is held.
func (k *Keeper) put(w *Wish) error {
	w.Version = max(time.Now().UnixMilli(), k.set[w.Image].Version+1)
	if err := w.validate(); err != nil {
		return err
	}
	before := k.set[w.Image]
	k.set.merge([]Wish{*w})
	if err := k.save(); err != nil {
		k.set[w.Image] = before
		if before.Version == 0 {
			delete(k.set, w.Image)
		}
		return fmt.Errorf("store the wish: %w", err)
	}
	k.assign()
	signal(k.changed)
	return nil
}

// take merges the wishes of another node.
func (k *Keeper) take(list []Wish) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.set.merge(list) {
		return
	}
	if err := k.save(); err != nil {
		log.Warnw("cannot store the wishes of peers", "err", err)
	}
	k.assign()
	signal(k.changed)
}

// save writes all wishes to the file. mu is held.
func (k *Keeper) save() error {
	data, err := json.Marshal(message{k.set.list()})
	if err != nil {
		return err
	}
	return atomicfile.Write(k.cfg.File, data, 0o600)
}

// wishes returns all wishes, the oldest first.
func (k *Keeper) wishes() []Wish {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.set.list()
}

// signal makes sure that a channel of capacity 1 has a value.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

package dht

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
)

const (
	sectorBits       = 4  // the key space is cut into 1<<sectorBits sectors, which are served in parallel
	regionsPerSecond = 20 // bounds the connections that are open at a time

	// Each check asks smallSample keepers. If one of them has lost its records, it asks largeSample.
	smallSample = 2
	largeSample = 16
)

// sparseRound is a round in a large mesh. Each record gets minCopies keepers, and the node does not
// stay connected to them.
type sparseRound struct {
	*DHT
	space *keySpace
	pace  *rate.Limiter

	mu     sync.Mutex // guards shares
	shares map[peer.ID]*share
}

// share is what a keeper has got in this round.
type share struct {
	contact

	turn    chan struct{} // is full while an update is sent, and guards the fields below
	sent    *lease        // what the keeper should have; nil until it has dropped the records of earlier rounds
	example record        // one of the records that it has got
}

func (d *DHT) newSparseRound() *sparseRound {
	return &sparseRound{DHT: d, space: newKeySpace(d.host.ID()), pace: rate.NewLimiter(regionsPerSecond, regionsPerSecond), shares: make(map[peer.ID]*share)}
}

func (r *sparseRound) renewAll(ctx context.Context) error { return r.add(ctx, r.own.takeAll()) }

func (r *sparseRound) sendChanges(ctx context.Context) error {
	add, remove := r.own.takeChanges()
	err := r.add(ctx, add)
	_ = r.eachRegion(ctx, remove, r.removeFrom) // the next round makes up for a failure
	return err
}

func (r *sparseRound) add(ctx context.Context, records []record) error {
	if err := r.eachRegion(ctx, records, r.addTo); err != nil {
		return err
	}
	r.placed.Add(int64(len(records)))
	r.own.markPlaced(records)
	return nil
}

// sendFunc sends the records of a region to one of its keepers. The caller has the share's turn.
type sendFunc func(context.Context, *share, []record) error

// eachRegion sends records, which are sorted by position, to the keepers of their regions. It fails if
// some have reached no keeper.
func (r *sparseRound) eachRegion(ctx context.Context, records []record, send sendFunc) error {
	k, _ := r.table.current()
	for _, id := range k.RoutingTable().ListPeers() {
		r.space.add(contact{keeper: keeperOf(id)})
	}
	var sectors errgroup.Group
	for len(records) > 0 {
		var sector []record
		sector, records = region{records[0].at, sectorBits}.cut(records)
		sectors.Go(func() error { return r.sendSector(ctx, sector, send) })
	}
	return sectors.Wait()
}

func (r *sparseRound) sendSector(ctx context.Context, records []record, send sendFunc) (err error) {
	for len(records) > 0 {
		if err := r.pace.Wait(ctx); err != nil {
			return err
		}
		r.looks.Add(1)
		found, keepers := r.findKeepers(ctx, r.space, records[0])
		inside, rest := found.cut(records)
		copies := 0
		for _, c := range keepers {
			s := r.shareOf(c)
			s.turn <- struct{}{}
			if send(ctx, s, inside) == nil {
				copies++
			}
			<-s.turn
		}
		if records = rest; copies == 0 {
			err = errNoKeeper
		}
	}
	return err
}

func (r *sparseRound) shareOf(c contact) *share {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.shares[c.id] == nil {
		r.shares[c.id] = &share{contact: c, turn: make(chan struct{}, 1)}
	}
	return r.shares[c.id]
}

func (r *sparseRound) addTo(ctx context.Context, s *share, records []record) error {
	all := []span{{0, len(records)}}
	u := update{kind: replace, add: positions(records, all)}
	if s.sent != nil {
		u.kind = change
	}
	_, err := r.send(ctx, s.id, u)
	if isOldNode(err) {
		return r.putSingly(ctx, s.id, records, all)
	}
	if err != nil {
		return err
	}
	s.sent, s.example = cmp.Or(s.sent, new(lease)), records[0]
	for _, at := range u.add {
		s.sent.add(at)
	}
	return nil
}

func (r *sparseRound) removeFrom(ctx context.Context, s *share, records []record) error {
	if s.sent == nil {
		return nil
	}
	for _, gone := range records {
		s.sent.remove(gone.at)
	}
	_, err := r.send(ctx, s.id, update{kind: change, remove: positions(records, []span{{0, len(records)}})})
	return err
}

// check asks a random sample of the keepers, and reports whether an eighth of them are of no use any
// more. Until then, about one record in 500 has lost all its keepers.
func (r *sparseRound) check(ctx context.Context) (needsRound bool) {
	all := slices.DeleteFunc(slices.Collect(maps.Values(r.shares)), func(s *share) bool { return s.sent == nil })
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	countLost := func(sample []*share) int {
		var keepers []keeper
		for _, s := range sample {
			keepers = append(keepers, s.keeper)
		}
		return len(forEach(keepers, func(id peer.ID) error { return r.checkKeeper(ctx, r.shares[id]) }))
	}
	small, large := min(len(all), smallSample), min(len(all), largeSample)
	lost := countLost(all[:small])
	return lost > 0 && 8*countLost(all[small:large]) >= large-small
}

// checkKeeper fails if a keeper is gone, has restarted, or is no longer among the nodes that a search
// for its records asks.
func (r *sparseRound) checkKeeper(ctx context.Context, s *share) error {
	closer, err := r.askForCloser(ctx, s.contact, s.example.key(r.cfg.Zone))
	if err != nil {
		return err
	}
	r.space.add(closer...)
	differs, err := r.send(ctx, s.id, update{kind: compare, sum: s.sent.sum})
	if err == nil && (differs || r.space.closerThan(s.keeper, s.example.at) >= regionSize) {
		return errNoKeeper
	}
	return err
}

package exchange

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// inboxSize is how many events the inbox of the event loop can hold. When it is full, post waits.
const inboxSize = 1024

// eventLoop runs the core in one goroutine. Whatever happens is posted to the inbox as an event.
// The core answers with actions, which workers carry out and answer with more events. Only
// the loop's goroutine uses the fields.
type eventLoop struct {
	start   time.Time
	core    *swarm.Core
	meter   hostMeter
	pending []swarm.Event  // from the loop itself, which must not wait for its own inbox
	actions []swarm.Action // of the step that is being carried out
}

// now returns the time as the core counts it: since the loop was created.
func (x *Exchange) now() swarm.Time { return swarm.Time(time.Since(x.loop.start)) }

// inbox is how all other goroutines reach the core.
type inbox struct {
	events chan swarm.Event
	ended  chan struct{} // closed when the loop has ended
}

// post hands an event to the loop, waiting for room. After the loop has ended it drops the event.
func (in inbox) post(ev swarm.Event) {
	select {
	case in.events <- ev:
	case <-in.ended:
	}
}

// tryPost hands an event to the loop if there is room.
func (in inbox) tryPost(ev swarm.Event) bool {
	select {
	case in.events <- ev:
		return true
	default:
		return false
	}
}

// runLoop runs the core until ctx ends. It waits for nothing but its inbox and the core's
// deadline.
func (x *Exchange) runLoop(ctx context.Context) {
	l := &x.loop
	defer close(x.ended)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		for len(l.pending) > 0 {
			ev := l.pending[0]
			l.pending = l.pending[1:]
			x.step(ctx, ev)
		}
		at, ok := l.core.Deadline()
		if wait := at.Sub(x.now()); ok {
			if wait < time.Second { // a session is under way
				if ev, due := x.measureHost(); due {
					x.step(ctx, ev)
				}
			}
			timer.Reset(max(wait, 0))
		} else {
			timer.Stop()
		}
		select {
		case ev := <-x.events:
			x.step(ctx, ev)
			x.drainInbox(ctx)
		case <-timer.C:
			x.step(ctx, swarm.Tick{})
		case <-ctx.Done():
			return
		}
	}
}

// drainInbox handles up to 64 more events that are in the inbox already, so that a burst does not
// set the timer for each event.
func (x *Exchange) drainInbox(ctx context.Context) {
	for range 64 {
		select {
		case ev := <-x.events:
			x.step(ctx, ev)
		default:
			return
		}
	}
}

// step gives an event to the core and carries out what the core decides.
func (x *Exchange) step(ctx context.Context, ev swarm.Event) {
	switch e := ev.(type) {
	case question:
		e.ask(x.loop.core)
		return
	case inTurn:
		x.step(ctx, e.Event)
		ev = e.next
	}
	ev, ok := x.refresh(ev)
	if !ok {
		return
	}
	l := &x.loop
	l.actions = l.core.Step(x.now(), ev, l.actions[:0])
	for i, a := range l.actions {
		x.act(ctx, a)
		l.actions[i] = nil
	}
	if e, ok := ev.(swarm.Received); ok { // after the step, because the message may have made a seed begin its pull
		x.noteOffer(peer.ID(e.From), e.Msg)
	}
}

// inTurn is a pair of events that the core gets with no other event between them.
type inTurn struct {
	swarm.Event
	next swarm.Event
}

// pullEvent is an event that the core may get only while a pull lasts (see refresh).
type pullEvent struct {
	swarm.Event
	pull *pull
}

// refresh brings an event up to date, because things may have changed while it was in the inbox.
// ok is false if the event's pull has ended meanwhile. The core must not get such an event: it
// would believe that the blob is still open, and never ask for it to be opened again.
func (x *Exchange) refresh(ev swarm.Event) (current swarm.Event, ok bool) {
	switch e := ev.(type) {
	case pullEvent:
		return e.Event, x.pulls.lasts(e.pull)
	case swarm.PieceArrived:
		e.Consumed = x.reported(e.Digest, e.Piece, e.Hash)
		return e, true
	case swarm.OriginPiece:
		e.Consumed = x.reported(e.Digest, e.Piece, e.Hash)
		return e, true
	}
	return ev, true
}

// act carries out one action of the core. It never waits: whatever takes time runs in goroutines.
// The number of these goroutines is bounded, because the core limits how much it asks for at a
// time.
func (x *Exchange) act(ctx context.Context, a swarm.Action) {
	switch a := a.(type) {
	case swarm.Send:
		if x.refusesUnasked(a) {
			return
		}
		sent := x.peers.Send(ctx, peer.ID(a.To), x.visibility.withFlag(x.mirrors.withFlag(a.Msg)))
		if !sent {
			x.loop.pending = append(x.loop.pending, swarm.MemberLost{ID: a.To})
		}
	case swarm.FindProviders:
		x.workers.start(func() { x.findProviders(ctx, a) })
	case swarm.Announce:
		x.announce(a.Digest, a.State == swarm.Holding)
	case swarm.OpenBlob:
		x.openBlob(a)
	case swarm.ReserveBlob:
		x.storage.reserveBlob(a)
	case swarm.ReuseStale:
		x.reuseStale(a.Digest)
	case swarm.SetWindow:
		if p := x.pulls.get(a.Digest); p != nil {
			p.state.moveWindow(a)
		}
	case swarm.PassOn:
		if p := x.pulls.get(a.Digest); p != nil {
			p.state.passOn(a.Reader)
		}
	case swarm.RequestPiece:
		x.downloads.requestPiece(ctx, a)
	case swarm.CancelPiece:
		x.transfers.cancel(pieceRequest{a.To, a.Digest, a.Piece})
	case swarm.ServePiece:
		x.uploads.decide(a.Xfer, decision{serve: true})
	case swarm.RefusePiece:
		x.uploads.decide(a.Xfer, decision{wait: a.Wait, load: a.Load})
	case swarm.FetchOrigin:
		x.originReads.fetchOrigin(ctx, a)
	case swarm.ProbeOrigin:
		x.workers.start(func() { x.originReads.probe(ctx, a) })
	case swarm.ResumeOrigin:
		x.originReads.order.Resume(a.Fetch)
	case swarm.StopOrigin:
		x.transfers.cancel(a.Fetch)
	case swarm.Await:
		if p := x.pulls.get(a.Digest); p != nil {
			p.unsized.readBy(a.Reader)
		}
	case swarm.Verify:
		x.verify(ctx, a.Digest)
	case swarm.Discard:
		x.discard(a.Digest)
	case swarm.Distrust:
		if p := x.pulls.get(a.Digest); p != nil {
			p.attesters.distrust(a)
		}
	case swarm.GiveUp:
		x.giveUp(a)
	case swarm.Quarantine:
		x.quarantine.set(a, a.Until.Sub(x.now()))
		x.reportEvidence(a)
	case swarm.Allow:
		x.cfg.Limits.Zone.Allow(a)
	case swarm.Silent:
		logSilent(a)
	default:
		log.Errorw("unknown action", "action", a)
	}
}

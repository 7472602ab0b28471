package netsim

import (
	"math/rand/v2"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// host drives one core, as package exchange does on a real network: it carries out the core's
// actions and reports what happened as events. It decides nothing itself.
type host struct {
	w       *world
	id      int32
	core    *swarm.Core
	age     time.Duration // of the core, when the run began
	out     *vnet.Outbox  // effects on others in the current window
	now     swarm.Time
	actions []swarm.Action
	rng     *rand.Rand

	pulls  []pull // by layer
	client client
	origin origin

	known       vnet.NodeSet          // nodes that the core was told about
	conns       map[connKey]*peerConn // connections to other nodes
	partners    partners
	lastArrival map[int32]swarm.Time // arrival of the last message to each peer, if packets get lost
	encoder     encoder

	requests    []request  // for pieces, to peers
	nextTimeout swarm.Time // no request times out before this
	uploads     []upload
	distrust    map[distrusted]bool
	lastKey     uint64 // see newKey

	dead       bool
	stopped    bool
	heldEvents []vnet.Event // that came while the host was stopped
	turns      turns

	reports int64 // of the progress of pieces
	counts  vnet.Counts
	checker checker
	journal *journal // nil: nothing is recorded
}

// pull is the state of a blob at a host.
type pull struct {
	disk
	opened       bool
	opening      bool
	wanted       bool // the local client has requested it
	ended        bool
	verifiedAt   swarm.Time
	firstByte    swarm.Time // when the client got its first byte; vnet.Never before
	prefix       int        // number of pieces that the client can read from the start
	readAt       swarm.Time // when the client last got bytes, or began to wait for the first
	longestWait  time.Duration
	begun        []begunPiece // pieces that it passes on while they arrive
	earlyEvents  []vnet.Event // from the registry, before the store was open
	giveUpReason swarm.GiveUpReason
}

type distrusted struct{ blob, by int32 }

func newHost(w *world, id int32) *host {
	h := &host{w: w, id: id, known: w.Topo.KnownAtStart(id), conns: map[connKey]*peerConn{}, client: client{started: vnet.Never}, nextTimeout: vnet.Never}
	h.partners = newPartners(len(w.Topo.Nodes))
	n := &w.Topo.Nodes[id]
	cfg := w.cfg
	cfg.Self, cfg.Zone, cfg.Seed = n.ID, w.Topo.Scenario.Zones[n.Zone].Name, n.Seed
	seed := vnet.Mix(w.Topo.Salt ^ uint64(id))
	h.core = swarm.New(cfg, seed)
	h.rng = rand.New(rand.NewPCG(seed, 1))
	h.pulls = make([]pull, len(w.layers.list))
	for i := range h.pulls {
		h.pulls[i] = pull{disk: newDisk(w.layers.list[i].layout.Pieces()), firstByte: vnet.Never, verifiedAt: vnet.Never}
	}
	return h
}

// Deadline returns the core's deadline or the first time-out of a request, whichever is earlier.
func (h *host) Deadline() (swarm.Time, bool) {
	if h.dead || h.stopped {
		return 0, false
	}
	at := h.turns.next(min(h.coreDeadline(), h.nextTimeout))
	return max(at, h.now), at != vnet.Never
}

// coreDeadline returns when the core needs a tick; vnet.Never if it needs none.
func (h *host) coreDeadline() swarm.Time {
	if at, ok := h.core.Deadline(); ok {
		return at.Add(-h.age)
	}
	return vnet.Never
}

func (h *host) Tick(now swarm.Time, out *vnet.Outbox) {
	h.now, h.out = now, out
	if h.waits() {
		return
	}
	h.handleLate()
	if now >= h.nextTimeout {
		h.expireRequests()
	}
	if h.coreDeadline() <= now {
		h.step(swarm.Tick{})
	}
}

// step hands the core an event and carries out its actions.
func (h *host) step(ev swarm.Event) {
	first := len(h.actions)
	h.checkEvent(ev)
	h.actions = h.core.Step(h.now.Add(h.age), ev, h.actions)
	for i := first; i < len(h.actions) && h.checkAction(h.actions[i]); i++ {
		h.execute(h.actions[i])
	}
	clear(h.actions[first:])
	h.actions = h.actions[:first]
}

func (h *host) Handle(ev *vnet.Event, out *vnet.Outbox) {
	h.now, h.out = max(h.now, ev.At), out
	switch {
	case h.dead:
		h.resetRequest(ev)
	case h.stopped:
		h.heldEvents = append(h.heldEvents, *ev)
	case h.waits():
		h.turns.late = append(h.turns.late, *ev)
	default:
		h.handleLate()
		h.dispatch(ev)
	}
}

// resetRequest answers a request to a dead host with a reset, as its kernel or gateway would.
func (h *host) resetRequest(ev *vnet.Event) {
	if ev.Kind == vnet.EventPieceRequested {
		h.sendEvent(ev.From, 0, vnet.Event{Kind: vnet.EventTransferReset, Xfer: ev.Xfer})
	}
}

func (h *host) dispatch(ev *vnet.Event) {
	switch ev.Kind {
	case vnet.EventNodeUp:
		h.startCore()
		if limit := h.w.Topo.Nodes[h.id].OriginLimit; limit > 0 || h.zoneLimit() > 0 {
			h.step(swarm.HostMeasured{Limit: int64(limit), Budget: h.zoneLimit()})
		}
	case vnet.EventCreditUsed:
		h.step(swarm.CreditUsed{Bytes: int64(ev.Xfer), Budget: h.zoneLimit()})
	case vnet.EventPullStarts:
		h.startPull()
	case vnet.EventTagResolved:
		h.startNextLayer()
	case vnet.EventPullAgain:
		h.requestLayer(ev.Blob)
	case vnet.EventMessage:
		h.receive(ev.From, ev.Msg.(swarm.Message))
	case vnet.EventPieceRequested:
		h.introduceBlob(ev.Blob)
		h.handleRequest(ev)
	case vnet.EventLineFree:
		h.readRequest(ev.From, int(ev.Load))
	case vnet.EventRequestCancelled:
		h.handleCancel(ev.Xfer)
	case vnet.EventPieceStarted:
		h.handleStarted(ev)
	case vnet.EventProgress:
		h.handleProgress(ev)
	case vnet.EventUploadEnded:
		h.endUpload(ev)
	case vnet.EventPieceArrived:
		h.handlePiece(ev)
	case vnet.EventRequestRefused:
		h.handleRefusal(ev)
	case vnet.EventTransferReset:
		h.handleReset(ev)
	case vnet.EventOriginHead, vnet.EventOriginStarted, vnet.EventOriginPiece, vnet.EventOriginDone, vnet.EventOriginFailed:
		h.handleOrigin(ev)
	case vnet.EventStoreOpened:
		h.handleOpened(ev.Blob)
	case vnet.EventVerified:
		h.handleVerified(ev.Blob)
	case vnet.EventProviders:
		h.handleProviders(ev)
	case vnet.EventPeerFound:
		h.learnPeer(ev.From)
	case vnet.EventPeerLost:
		h.losePeer(ev.From)
	case vnet.EventTurnedAway:
		h.handleTurnedAway(ev.From)
	}
}

func (h *host) peer(i int32) swarm.PeerID { return h.w.Topo.Nodes[i].ID }

func (h *host) zoneLimit() int64 { return int64(h.w.Topo.Scenario.Zones[h.w.Topo.ZoneOf[h.id]].Limit) }

func (h *host) emit(ev vnet.Event) { h.out.Events = append(h.out.Events, ev) }

// scheduleLocal sends an event to this host itself after some time.
func (h *host) scheduleLocal(after time.Duration, ev vnet.Event) {
	ev.At, ev.Node = h.now.Add(max(after, time.Duration(h.w.Window))), h.id
	h.emit(ev)
}

// execute carries out an action of the core.
func (h *host) execute(a swarm.Action) {
	switch a := a.(type) {
	case swarm.Send:
		h.send(a.To, a.Msg)
	case swarm.FindProviders:
		h.update(updateSearch, h.blobIndex(a.Digest))
	case swarm.Announce:
		h.announce(a)
	case swarm.OpenBlob:
		h.openBlob(h.blobIndex(a.Digest))
	case swarm.RequestPiece:
		h.requestPiece(a)
	case swarm.CancelPiece:
		h.cancelRequest(h.w.Topo.IndexOf(a.To), h.blobIndex(a.Digest), a.Piece)
	case swarm.ServePiece:
		h.startUpload(a.Xfer)
	case swarm.RefusePiece:
		h.refuseUpload(a)
	case swarm.FetchOrigin:
		h.fetchOrigin(a)
	case swarm.ProbeOrigin:
		h.probeOrigin(a)
	case swarm.StopOrigin:
		h.stopFetch(a.Fetch)
	case swarm.Verify:
		h.scheduleLocal(time.Duration(h.w.Topo.Scenario.Delays.Verify), vnet.Event{Kind: vnet.EventVerified, Blob: h.blobIndex(a.Digest)})
	case swarm.Discard:
		h.discardBlob(h.blobIndex(a.Digest))
	case swarm.Distrust:
		if a.Strangers {
			return // every host is a member of the mesh
		}
		if h.distrust == nil {
			h.distrust = map[distrusted]bool{}
		}
		h.distrust[distrusted{h.blobIndex(a.Digest), h.w.Topo.IndexOf(a.Attester)}] = !a.Ends
	case swarm.GiveUp:
		h.handleGiveUp(h.blobIndex(a.Digest), a.Reason)
	case swarm.Allow:
		at := h.now.Add(max(a.After, time.Duration(h.w.Window)))
		h.out.Commands = append(h.out.Commands, vnet.Command{At: at, Op: vnet.AllowBytes, Flow: vnet.Flow{Dst: h.id, Size: a.Bytes, PassTime: a.For}})
	case swarm.Quarantine:
		h.counts.Quarantines++
	}
}

func (h *host) update(kind vnet.UpdateKind, blob int32) {
	h.out.Updates = append(h.out.Updates, vnet.Update{At: h.now, Node: h.id, Blob: blob, Kind: kind})
}

func (h *host) announce(a swarm.Announce) {
	kind := updateFetching
	if a.State == swarm.Holding {
		kind = updateHolding
		if a.Global {
			kind = updateHoldingGlobal
		}
	}
	h.update(kind, h.blobIndex(a.Digest))
}

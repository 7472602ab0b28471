// Package fleet asks all members of the mesh for their state, and sums up their answers. So any
// host can tell whether meshd helps, which hosts have trouble, and which hosts have an image. In
// an outage, pulls use the same question to find out whether the mesh has all of an image
// (search.go).
//
// # Protocol
//
// One JSON object each way on a stream of the libp2p host. The mesh key decides who may ask.
//
//	/meshd/fleet/V    Question → Answer
//
// Questions name blobs by their names in the store, and answers have numbers and sentences, but no
// names of images and no secrets.
//
// # Who is asked
//
// In a large mesh a node knows few members of other zones. It asks those for the members of their
// zones (census.go), and names the zones from which it gets no list. The request is an empty stream,
// and the response has a line of JSON for each member (list.go).
//
//	/meshd/members/V
//
// # Lost hosts
//
// Each node lists as lost the neighbours that disappeared without a goodbye, and asks a few
// members what they know about them (watch.go). A report lists the hosts that any member has lost.
//
// # Bounds
//
// Ask talks to atOnce members at a time. It waits for each for the time patience, and for all for
// maxTime, and reads at most maxAnswer bytes from each. It closes the connections that it has
// opened, unless something else uses them. Silent members of one zone do not hold up the other
// zones (queue.go).
package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/blobid"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/seed/keep"
)

// Protocol is the libp2p protocol of the questions.
const Protocol protocol.ID = "/meshd/fleet/" + meshproto.Version

const (
	atOnce      = 128 // members asked at a time; libp2p dials at most 160 addresses at once
	maxServed   = 64  // questions answered at a time
	patience    = 4 * time.Second
	maxTime     = 90 * time.Second
	maxQuestion = 512 << 10 // bytes
	maxAnswer   = 64 << 10  // bytes
	maxBlobs    = 4096
)

var errNotAsked = errors.New("not asked: the others took too long")

// Question is what a node asks each member.
type Question struct {
	// Blobs are the blobs of an image, by their names in the store. Other members are told only
	// their ids. It is empty if the question is not about an image.
	Blobs []digest.Digest `json:"blobs,omitempty"`
	// Which asks for Share.Which.
	Which bool `json:"which,omitempty"`
	// Kept asks for Answer.Kept.
	Kept bool `json:"kept,omitempty"`
	// Traffic asks for Answer.Traffic.
	Traffic bool `json:"traffic,omitempty"`
	// Lost asks for Answer.Misses and Answer.Outdated.
	Lost bool `json:"lost,omitempty"`
	// About asks for Answer.Fates of the hosts with these peer ids.
	About []string `json:"about,omitempty"`
	// Forget has the peer ids of lost hosts that the operator has given up.
	Forget []string `json:"forget,omitempty"`
}

// Answer is what a node says about itself.
type Answer struct {
	Host    string        `json:"host"`
	Version string        `json:"version"`
	Zone    string        `json:"zone"`
	Seed    bool          `json:"seed"`
	Day     history.Total `json:"day"`     // the last 24 hours
	Month   history.Total `json:"month"`   // the last 30 days
	Trouble []string      `json:"trouble"` // sentences, without names of images
	Image   *Share        `json:"image,omitempty"`
	Kept    []keep.Report `json:"kept,omitempty"` // images that the host is to keep ready
	Traffic *Traffic      `json:"traffic,omitempty"`
	Misses  []Lost        `json:"misses,omitempty"`
	Fates   []Fate        `json:"fates,omitempty"`

	Outdated []Outdated `json:"outdated,omitempty"`

	ZoneLimit int64 `json:"zone_limit,omitempty"` // in force on the host, in bytes a second; 0: none

	DayByZone   history.ByZone `json:"day_by_zone,omitempty"`
	MonthByZone history.ByZone `json:"month_by_zone,omitempty"`
}

// Share is how much of an image is on a host.
type Share struct {
	Blobs int    `json:"blobs"`          // complete ones
	Bytes int64  `json:"bytes"`          // those of incomplete ones included
	Free  *int64 `json:"free,omitempty"` // bytes that meshd may still take of the disk; nil if unknown
	// Which says for each blob of the question whether it is complete.
	Which []bool `json:"which,omitempty"`
	// Private has the positions in Which of the complete blobs that are not known to be public.
	Private []int `json:"private,omitempty"`
}

// Serve answers the questions of other members until stop is called.
func Serve(h host.Host, answer func(context.Context, Question) Answer) (stop func()) {
	return ask.Serve(h, Protocol, maxServed, patience, func(ctx context.Context, _ peer.ID, s io.ReadWriter) error {
		var q Question
		if err := json.NewDecoder(io.LimitReader(s, maxQuestion)).Decode(&q); err != nil {
			return err
		}
		if len(q.Blobs) > maxBlobs || len(q.About) > maxAbout || len(q.Forget) > maxAbout {
			return errors.New("too many blobs or hosts")
		}
		return json.NewEncoder(s).Encode(answer(ctx, q))
	})
}

// Ask puts a question to all members, and returns a Host for each, in their order. A host cannot
// know that its firewall blocks incoming connections. So Ask also calls closed for each member,
// which tests the member's ports. closed returns the ports to which this host cannot connect, or
// "" if there are none.
func Ask(ctx context.Context, h host.Host, members []topology.Member, q Question, closed func(context.Context, topology.Member) string) []Host {
	ctx, cancel := context.WithTimeout(ctx, maxTime)
	defer cancel()
	out := make([]Host, len(members))
	askOne := func(i int) {
		m := members[i]
		if ctx.Err() != nil {
			out[i] = newHost(m, Answer{}, errNotAsked)
			return
		}
		var ports string
		var trying sync.WaitGroup
		trying.Go(func() { ports = closed(ctx, m) })
		a, err := askMember(ctx, h, m, q)
		if trying.Wait(); ctx.Err() != nil { // the member has not had its time
			if ports = ""; err != nil {
				err = errNotAsked
			}
		}
		out[i] = newHost(m, a, err)
		out[i].closed = ports
	}
	waiting := newQueue(members)
	var workers sync.WaitGroup
	for range min(len(members), atOnce) {
		workers.Go(func() { waiting.work(askOne) })
	}
	workers.Wait()
	return out
}

// noPorts makes Ask try no ports.
func noPorts(context.Context, topology.Member) string { return "" }

// NameClosed adds to each host's trouble the ports that this node could not reach. hosts is the
// result of Ask. If several hosts have answered and this node reaches none of them, its own
// firewall is the likely cause, so the trouble is added to self instead.
func NameClosed(self *Host, hosts []Host) {
	var closed []*Host
	answered := 0
	for i := range hosts {
		if h := &hosts[i]; h.Silent == "" {
			answered++
			if h.closed != "" {
				closed = append(closed, h)
			}
		}
	}
	if len(closed) == answered && answered > 1 {
		self.Trouble = append(self.Trouble, "cannot connect to "+closed[0].closed+" of any other host")
		return
	}
	for _, h := range closed {
		h.Trouble = append(h.Trouble, h.closed+" cannot be reached")
	}
}

func askMember(ctx context.Context, h host.Host, m topology.Member, q Question) (a Answer, err error) {
	q.Blobs = slices.Clone(q.Blobs)
	for i, name := range q.Blobs {
		q.Blobs[i] = blobid.Of(name)
	}
	err = talkTo(ctx, h, m, Protocol, func(s io.ReadWriter) error {
		if err := json.NewEncoder(s).Encode(q); err != nil {
			return err
		}
		return json.NewDecoder(io.LimitReader(s, maxAnswer)).Decode(&a)
	})
	return a, err
}

// talkTo does what ask.Peer does, but first connects to the member if necessary.
func talkTo(ctx context.Context, h host.Host, m topology.Member, p protocol.ID, talk func(io.ReadWriter) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if h.Network().Connectedness(m.ID) != network.Connected {
		if err := h.Connect(ctx, peer.AddrInfo{ID: m.ID, Addrs: m.Addrs}); err != nil {
			return err
		}
		defer disconnect(h, m.ID)
	}
	return ask.Peer(ctx, h, m.ID, p, talk)
}

// disconnect closes the connections that this node has dialed to a member, unless something else has
// begun to use them. Ask dials hundreds of members a second, too many to leave idle for a while.
func disconnect(h host.Host, id peer.ID) {
	if h.ConnManager().IsProtected(id, "") {
		return
	}
	for _, c := range h.Network().ConnsToPeer(id) {
		if c.Stat().Direction == network.DirOutbound && !slices.ContainsFunc(c.GetStreams(), isRequest) {
			_ = c.CloseWithError(network.ConnGarbageCollected)
		}
	}
}

// isRequest reports whether a stream carries a request, rather than being one of those that every
// new connection has.
func isRequest(s network.Stream) bool {
	name, ours := strings.CutPrefix(string(s.Protocol()), "/meshd/")
	return ours && !strings.HasPrefix(name, "hello/") && !strings.HasPrefix(name, "kad/")
}

// newHost describes a member by its answer, or by what this node knows of it if err is not nil.
func newHost(m topology.Member, a Answer, err error) Host {
	h := Host{PeerID: m.ID.String(), Answer: a, Unreachable: m.Unreachable}
	if err == nil {
		return h
	}
	h.Answer = Answer{Host: m.Agent.Host, Version: m.Agent.Version, Zone: m.Zone, Seed: m.Seed}
	h.Silent = "does not answer"
	if errors.Is(err, errNotAsked) {
		h.Silent = errNotAsked.Error()
	}
	return h
}

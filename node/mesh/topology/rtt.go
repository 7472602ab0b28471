package topology

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
)

const (
	rttWindow       = 3 // rounds
	pingsPerRound   = 3
	initialInterval = 200 * time.Millisecond // between the first two rounds on a connection
	intervalGrowth  = 4                      // from each interval to the next, up to pingInterval
	pingInterval    = 4 * time.Minute        // jittered
	pingTimeout     = 4 * time.Second
)

// rttSamples holds the last rounds of pings to a peer.
type rttSamples struct {
	rounds [rttWindow]time.Duration // minimum RTT of each round, 0 = none
	count  int                      // all rounds so far
	last   time.Time                // end of the last round
}

func (s *rttSamples) add(round time.Duration, now time.Time) {
	s.rounds[s.count%rttWindow] = round
	s.count++
	s.last = now
}

// least returns the shortest RTT of the last rttWindow rounds, 0 if there is none.
func (s *rttSamples) least() time.Duration {
	var least time.Duration
	for _, d := range s.rounds {
		if d > 0 && (least == 0 || d < least) {
			least = d
		}
	}
	return least
}

// ping runs one round of pings and records its minimum RTT. It disconnects a peer that has
// answered none in deadAfter rounds.
func (m *Map) ping(ctx context.Context, id peer.ID) {
	conns := m.host.Network().ConnsToPeer(id)
	round, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	least := m.pingRound(round, id)
	unanswered, dead := least == 0 && errors.Is(round.Err(), context.DeadlineExceeded), false
	m.update(id, func(e *entry) {
		e.pingedAt = time.Time{}
		wait := pingInterval
		switch {
		case !e.connected:
		case unanswered:
			e.missed++
			wait, dead = 0, e.missed >= deadAfter
		case least == 0: // the connection has ended, or the peer has refused
			if e.missed = 0; !slices.Equal(conns, m.host.Network().ConnsToPeer(id)) {
				wait = initialInterval
			}
		default:
			e.missed = 0
			e.rtts.add(least, time.Now())
			if wait = intervalAfter(e.rtts.count); m.isOnDemand(e) {
				wait = max(wait, 2*idleTime) // most such connections have closed by then
			}
			m.coords.sample(id, e.member.Coord, e.rtts.least(), &e.strikes)
		}
		e.nextPing = time.Now().Add(time.Duration((0.75 + 0.5*rand.Float64()) * float64(wait)))
	})
	if dead {
		log.Infow("member does not answer pings, closing the connection", "peer", id)
		for _, c := range conns {
			_ = c.Close()
		}
	}
}

// intervalAfter returns the time from a round of pings to the next, after the given number of
// rounds on a connection.
func intervalAfter(rounds int) time.Duration {
	wait := initialInterval
	for range rounds - 1 {
		wait = min(wait*intervalGrowth, pingInterval)
	}
	return wait
}

func (m *Map) pingRound(ctx context.Context, id peer.ID) time.Duration {
	var least time.Duration
	n := 0
	for r := range ping.Ping(network.WithNoDial(ctx, "ping"), m.host, id) {
		if r.Error != nil {
			break
		}
		if least == 0 || r.RTT < least {
			least = r.RTT
		}
		if n++; n == pingsPerRound {
			break
		}
	}
	return least
}

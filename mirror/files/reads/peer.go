package reads

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshproto"
)

// protocol carries one question and one answer on each stream, as JSON objects.
const protocol = "/meshd/file-reads/" + meshproto.Version

// Witnesses is how many nodes are asked in turn to choose a read, until one responds.
const Witnesses = 3

const (
	maxMessage = 16 << 10 // bytes
	maxStreams = 1024     // served at the same time; a whole mesh may ask one witness

	watchedTimeout = 3 * time.Second // for the reports of nodes that have lately used a version
	searchTimeout  = time.Second     // for those of all nodes, which each new file waits for
	witnessTimeout = 8 * time.Second // for all witnesses together
	tellTimeout    = 2 * time.Second // for passing on that two reads agree, which Close waits for
)

// question is the message that opens a stream. One of its keys is set. Choose asks a witness for a
// choice, Agreed tells a witness that two reads agree, and Report asks any node for a report.
type question struct {
	Choose     hashed `json:"choose,omitempty"`
	Ticket     ID     `json:"ticket,omitempty"`
	HeaderOnly bool   `json:"header_only,omitempty"`

	Agreed  hashed  `json:"agreed,omitempty"`
	Report  hashed  `json:"report,omitempty"`
	Results results `json:"results,omitempty"` // for the receiver of Agreed or Report to note
}

var errQuestion = errors.New("invalid question about the reads of a file")

func readMessage(r io.Reader, v any) error {
	return json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(v)
}

// serve answers one question of a member.
func (t *Table) serve(ctx context.Context, from peer.ID, s io.ReadWriter) error {
	var q question
	if err := readMessage(s, &q); err != nil {
		return err
	}
	switch {
	case len(q.Choose) == 2*sha256.Size:
		return json.NewEncoder(s).Encode(t.choose(ctx, from, q))
	case len(q.Agreed) == 2*sha256.Size:
		t.spread(ctx, q)
		return json.NewEncoder(s).Encode(struct{}{})
	case len(q.Report) == 2*sha256.Size:
		return json.NewEncoder(s).Encode(t.report(q))
	}
	return errQuestion
}

// ask sends a question to a connected peer and reads the answer.
func (t *Table) ask(ctx context.Context, to peer.ID, q question, answer any) error {
	return ask.Peer(network.WithNoDial(ctx, "files"), t.cfg.Host, to, protocol, func(s io.ReadWriter) error {
		if err := json.NewEncoder(s).Encode(q); err != nil {
			return err
		}
		return readMessage(s, answer)
	})
}

// askWitness returns the choice of the first witness that responds. If none does, this node chooses.
func (t *Table) askWitness(ctx context.Context, q question) choice {
	_ = t.cfg.Settled(ctx) // without peers, this node chooses
	bounded, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	for _, id := range t.witnessesBeforeSelf(q.Choose) {
		var c choice
		err := t.ask(bounded, id, q, &c)
		if err == nil && c.Read != 0 {
			return c
		}
		log.Debugw("a witness has not chosen a read of a file", "peer", id, "err", err)
	}
	return t.choose(ctx, t.cfg.Host.ID(), q)
}

// tellWitness tells the first witness that responds that two reads agree. If none does, this node
// spreads the results.
func (t *Table) tellWitness(q question) {
	ctx, cancel := context.WithTimeout(context.Background(), tellTimeout)
	defer cancel()
	for _, id := range t.witnessesBeforeSelf(q.Agreed) {
		if t.ask(ctx, id, q, new(struct{})) == nil {
			return
		}
	}
	t.spread(ctx, q)
}

// witnessesBeforeSelf returns the nodes to try in turn, before this node acts as a version's witness.
func (t *Table) witnessesBeforeSelf(key hashed) []peer.ID {
	self := t.cfg.Host.ID()
	witnesses := t.cfg.KnownToAll()
	if len(witnesses) == 0 {
		witnesses = append(t.cfg.Members(), self)
	}
	witnesses = topRanked(key, witnesses, Witnesses)
	if i := slices.Index(witnesses, self); i >= 0 {
		return witnesses[:i]
	}
	return witnesses
}

// topRanked returns the n nodes with the highest rendezvous hash for a version.
func topRanked(key hashed, nodes []peer.ID, n int) []peer.ID {
	rank := make(map[peer.ID]string)
	for _, id := range nodes {
		sum := sha256.Sum256([]byte(string(key) + string(id)))
		rank[id] = string(sum[:])
	}
	nodes = slices.Clone(nodes)
	slices.SortFunc(nodes, func(a, b peer.ID) int { return cmp.Compare(rank[b], rank[a]) })
	return nodes[:min(n, len(nodes))]
}

// nodesToSearch returns the nodes that a witness asks before it starts a new read: the watched ones,
// itself, and the members that are most likely to have been witnesses.
func (t *Table) nodesToSearch(key hashed, watched []peer.ID) []peer.ID {
	all := slices.Concat(watched, []peer.ID{t.cfg.Host.ID()},
		topRanked(key, t.cfg.KnownToAll(), maxWatched), topRanked(key, t.cfg.Members(), maxSearched))
	slices.Sort(all)
	return slices.Compact(all)
}

// nodeReport is a report and its sender.
type nodeReport struct {
	report
	from   peer.ID
	silent bool // the node has not responded, and the report is empty
}

// poll returns the reports of some nodes about a version.
func (t *Table) poll(ctx context.Context, q question, nodes []peer.ID, timeout time.Duration) []nodeReport {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reports := make([]nodeReport, len(nodes))
	var asks sync.WaitGroup
	for i, id := range nodes {
		asks.Go(func() {
			var r report
			if id == t.cfg.Host.ID() {
				r = t.report(q)
			} else if err := t.ask(ctx, id, q, &r); err != nil {
				reports[i] = nodeReport{from: id, silent: true}
				return
			}
			reports[i] = nodeReport{report: r, from: id}
		})
	}
	asks.Wait()
	return reports
}

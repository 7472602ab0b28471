package exchange

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// statesOf returns the state of SHA-256 at the start of each piece of data.
func statesOf(t *testing.T, data []byte) (states []store.State) {
	t.Helper()
	h, l := sha256.New(), swarm.LayoutOf(int64(len(data)))
	for i := range l.Pieces() {
		b, err := h.(interface{ MarshalBinary() ([]byte, error) }).MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		states = append(states, store.State(b[4:]))
		off, n := l.Span(swarm.PieceIndex(i))
		h.Write(data[off : off+n])
	}
	return states
}

func TestPiecesComeWithTheirStates(t *testing.T) {
	data, d := content(3<<20+5, 61)
	o := newOrigin(data)
	a, b := startNode(t, nodeConfig{zone: "a", origin: o}), startNode(t, nodeConfig{zone: "a", origin: o})
	a.mustPull(want(d, int64(len(data))), data)
	mesh(t, a, b)
	b.mustPull(want(d, int64(len(data))), data)
	for _, pair := range [][2]*node{{a, b}, {b, a}} {
		from, to := pair[0], pair[1]
		for i, state := range statesOf(t, data) {
			var got store.State
			testkit.Eventually(t, "an answer with the piece", func() bool {
				resp, err := to.getPiece(t.Context(), from.host.ID(), d, swarm.PieceIndex(i), nil)
				if err != nil {
					return false
				}
				defer resp.Body.Close()
				got = wire.ParseState(resp.Header)
				return wire.HasAttestation(resp.Header)
			})
			if got != state {
				t.Errorf("piece %d comes with the state %x, want %x", i, got, state)
			}
		}
	}
}

// A sender's states decide nothing: right bytes are verified with any, and wrong bytes with none.
func TestStatesOfSenderDoNotDecideDigest(t *testing.T) {
	right, d := content(3<<20+5, 62)
	wrong := bytes.Clone(right)
	wrong[1<<20] ^= 1
	for name, c := range map[string]struct {
		sent   []byte
		states []store.State
		want   error
	}{
		"honest":                           {right, statesOf(t, right), nil},
		"peer without states":              {right, make([]store.State, 7), nil},
		"right bytes with wrong states":    {right, statesOf(t, wrong), nil},
		"wrong bytes with right states":    {wrong, statesOf(t, right), store.ErrDigestMismatch},
		"wrong bytes with matching states": {wrong, statesOf(t, wrong), store.ErrDigestMismatch},
	} {
		for way, inBlocks := range map[string]bool{"whole": false, "in blocks": true} {
			t.Run(name+", "+way, func(t *testing.T) {
				r := startReceiver(t, right)
				from := startSender(t, r.node, c.sent, func(s *sender) {
					s.d = d
					s.edit = func(p *dataport.Piece) { p.State = c.states[p.Off/swarm.MinPieceSize] }
				})
				partial := r.pull.state.partial()
				for i := len(c.states) - 1; i >= 0; i-- {
					a := swarm.RequestPiece{To: from.id, Digest: d, Piece: swarm.PieceIndex(i), Passable: inBlocks}
					piece := r.downloads.newDownload(r.pull, a)
					piece.timeout = newDeadline(0, nil)
					if err := piece.transfer(t.Context()); err != nil {
						t.Fatal(err)
					}
					if i > 0 && partial.State(i) != c.states[i] {
						t.Errorf("the store did not get the step of piece %d", i)
					}
				}
				if err := partial.Verify(t.Context()); !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
			})
		}
	}
}

func TestArrivingPieceIsPassedOnWithItsState(t *testing.T) {
	data, d := content(4<<20, 63)
	r, state := startReceiver(t, data), statesOf(t, data)[0]
	from := startSender(t, r.node, data, func(s *sender) {
		s.until, s.edit = testBlock, func(p *dataport.Piece) { p.State = state }
	})
	fetched := make(chan swarm.Failure)
	go func() { fetched <- r.fetch(t.Context(), from) }()
	defer func() { close(from.resume); <-fetched }()
	testkit.Eventually(t, "a block", func() bool { return r.here() == testBlock })
	piece, err := r.storage.openPiece(nameOf(d), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer piece.close()
	if piece.State != state {
		t.Errorf("got the state %x, want %x", piece.State, state)
	}
}

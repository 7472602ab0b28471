package exchange

import (
	"bytes"
	"crypto/sha256"
	"io"
	"net/http"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

func TestCheckpointsFollowPieceOnlyOnRequest(t *testing.T) {
	data, d := content(2<<20, 64)
	for name, edit := range map[string]func(*Config){"encrypted": nil, "plaintext": plaintext} {
		t.Run(name, func(t *testing.T) {
			a := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data), edit: edit})
			b := startNode(t, nodeConfig{zone: "a", edit: edit})
			a.mustPull(want(d, int64(len(data))), data)
			mesh(t, a, b)
			b.mustPull(want(d, int64(len(data))), data)
			stored := a.st.Checkpoints(nameOf(d), 0)
			if (len(stored) == wire.CheckpointsSize) != store.UsesCheckpoints(swarm.MinPieceSize) {
				t.Fatalf("the first node has noted %d bytes", len(stored))
			}
			for asks, trailer := range map[bool][]byte{false: nil, true: stored} {
				header := http.Header{}
				if asks {
					wire.SetCheckpoints(header)
				}
				var body []byte
				testkit.Eventually(t, "a response with the piece", func() bool {
					resp, err := a.getPiece(t.Context(), b.host.ID(), d, 0, header)
					if err != nil {
						return false
					}
					defer resp.Body.Close()
					body, err = io.ReadAll(resp.Body)
					return err == nil && resp.StatusCode == http.StatusOK
				})
				if got := body[swarm.MinPieceSize:]; !bytes.Equal(got, trailer) {
					t.Errorf("asked %v: %x follows the piece", asks, got)
				}
			}
		})
	}
}

// The blocks of a response with checkpoints are not hashed as they come. However the piece is
// finished, the outcome has to be the same as without checkpoints.
func TestGatheredBlocksAreChecked(t *testing.T) {
	data, _ := content(2<<20, 65)
	piece := data[:swarm.MinPieceSize]
	attest := func(hash swarm.Hash) (wire.Attestation, error) {
		if hash != sha256.Sum256(piece) {
			return wire.Attestation{}, errDropped
		}
		return wire.Attestation{Hash: hash}, nil
	}
	overlap := func(a *arrival, _ blocks) {
		added, err := a.addBlocks(blocks{at: testBlock, data: piece[testBlock:], from: new(Supplier), attest: attest})
		if err == nil && added != a.n-3*testBlock {
			t.Errorf("added %d bytes", added)
		}
	}
	for name, finish := range map[string]func(a *arrival, first blocks){
		"the same response": func(a *arrival, b blocks) {
			b.at, b.data, b.gathered = b.end(), piece[b.end():], b.gathered[:a.n]
			_, _ = a.addBlocks(b)
		},
		"a response that overtakes": overlap,
		"a response after the buffer is reused": func(a *arrival, b blocks) {
			a.releaseBuffer(b.from)
			clear(b.gathered)
			overlap(a, b)
		},
		"a whole piece": func(a *arrival, _ blocks) {
			att, _ := attest(sha256.Sum256(piece))
			_, _ = a.storage.keepPiece(t.Context(), a.pull, arrivedPiece{restarts: a.restarts, data: piece, att: att})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, wrong := range []bool{false, true} {
				r, buf := startReceiver(t, data), bytes.Clone(piece)[:3*testBlock]
				if wrong {
					buf[0] ^= 1
				}
				d := r.downloads.newDownload(r.pull, swarm.RequestPiece{})
				d.inBlocks = true
				d.restarts = r.pull.state.planDownload(0).restarts
				a := r.pull.state.joinArrival(d)
				first := blocks{data: buf, gathered: buf, from: &d.from, attest: attest}
				if _, err := a.addBlocks(first); err != nil || a.gatheredBlocks() == nil {
					t.Fatalf("the blocks are not gathered: %v", err)
				}
				finish(a, first)
				if a.isDropped() != wrong {
					t.Errorf("wrong %v, dropped %v", wrong, a.isDropped())
				}
				if !wrong {
					r.checkPiece()
				}
			}
		})
	}
}

func TestSenderIsJudgedByBytesNotCheckpoints(t *testing.T) {
	data, d := content(2<<20, 66)
	first := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data)})
	first.mustPull(want(d, int64(len(data))), data)
	right := first.st.Checkpoints(nameOf(d), 0)
	honest := func(s *sender) { s.edit = func(*dataport.Piece) {} }
	for name, row := range map[string]struct {
		edit        func(*sender)
		checkpoints []byte
		why         swarm.Failure
	}{
		"all is right":              {honest, right, 0},
		"wrong checkpoints":         {honest, data[:wire.CheckpointsSize], 0},
		"wrong byte in first part":  {wrongByte(data, 1), right, swarm.FailedHash},
		"wrong byte in last part":   {wrongByte(data, swarm.MinPieceSize-1), right, swarm.FailedHash},
		"hangs up, another resumes": {hangUpAfter(5*testBlock + 7), right, swarm.FailedReset},
	} {
		t.Run(name, func(t *testing.T) {
			r := startReceiver(t, data)
			from := startSender(t, r.node, data, func(s *sender) {
				row.edit(s)
				change := s.edit
				s.edit = func(p *dataport.Piece) {
					change(p)
					p.Checkpoints = func() []byte { return row.checkpoints }
				}
			})
			if why := r.fetch(t.Context(), from); why != row.why {
				t.Errorf("failure %d, want %d", why, row.why)
			}
			if row.why != 0 {
				r.fetch(t.Context(), startSender(t, r.node, data, nil))
			}
			r.checkPiece()
			if lent := r.downloads.buffers.lent.Load(); lent != 0 {
				t.Errorf("%d bytes of buffers are still lent", lent)
			}
		})
	}
}

package swarm

import (
	"testing"
	"time"
)

// If a local reader waits for a piece from a slow provider, the piece must soon be requested from
// a second provider too. Here a piece of 8 MiB usually takes a second, and the second request
// comes after four. From then on the faster provider is preferred, so there are few second
// requests; their number must stay within its limit.
func TestReaderDoesNotWaitForSlowProvider(t *testing.T) {
	const size = 8 << 30
	s := newReading(t, size, "slow", "fast")
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})
	acts := s.have(size, false, "slow", "fast")
	flying := map[PieceIndex]map[PeerID]Time{}
	var waits []time.Duration
	again := 0
	note := func(acts []Action) {
		for _, a := range acts {
			switch a := a.(type) {
			case RequestPiece:
				if flying[a.Piece] == nil {
					flying[a.Piece] = map[PeerID]Time{}
				} else if at, ok := flying[a.Piece]["slow"]; ok && len(flying[a.Piece]) == 1 {
					again++
					waits = append(waits, s.now.Sub(at))
				}
				flying[a.Piece][a.To] = s.now
				s.step(PieceStarted{Digest: s.d, Piece: a.Piece, From: a.To})
			case CancelPiece:
				delete(flying[a.Piece], a.To)
			}
		}
	}
	note(acts)
	off := int64(0)
	have := NewBitmap(LayoutOf(size).Pieces())
	for range 24 { // the fast provider delivers a piece each second
		note(s.pass(time.Second))
		var done *PieceIndex
		for i, at := range flying {
			if from, ok := at["slow"]; ok { // it needs half a minute for a piece
				note(s.step(PieceProgressed{Digest: s.d, Piece: i, From: "slow", Bytes: int64(4 * SlowRate * s.now.Sub(from).Seconds())}))
			}
			if from, ok := at["fast"]; ok && s.now.Sub(from) >= time.Second && (done == nil || i < *done) {
				done = &i
			}
		}
		if done == nil {
			continue
		}
		i := *done
		delete(flying, i)
		have.Set(i)
		note(s.step(PieceArrived{Digest: s.d, Piece: i, From: "fast", Took: time.Second}))
		for have.Has(LayoutOf(size).Piece(off)) {
			off += LayoutOf(size).PieceSize
		}
		note(s.step(Reading{Digest: s.d, Reader: 1, Off: off, End: -1}))
	}
	if again == 0 {
		t.Fatal("nothing was requested again")
	}
	if read := int(LayoutOf(size).Piece(off)); read != have.Count() {
		t.Errorf("the reader has got %d of the %d pieces that have come", read, have.Count())
	}
	for _, w := range waits {
		if w > 8*time.Second {
			t.Errorf("a reader waits %v for a piece that others send in a second", w)
		}
	}
	if most := 2 + len(s.c.blobs[s.d].pieces)/100; s.c.blobs[s.d].requests.hedges > most {
		t.Errorf("%d second requests, want at most %d", s.c.blobs[s.d].requests.hedges, most)
	}
	t.Logf("%d pieces from the fast provider; %d second requests, the first after %v; the other one counts as %.0f times slower", have.Count(), again, waits[0], s.c.member("slow").slowness)
}

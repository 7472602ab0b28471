package sha256x2

import (
	"crypto/sha256"
	"crypto/sha512"
	"math/rand/v2"
	"slices"
	"testing"
)

func sample(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
}

func stateAfter(blocks []byte) State {
	h := sha256.New()
	h.Write(blocks)
	return StateOf(h)
}

// checkWay hashes the whole blocks of data from offset off on, both as a message of their own and as
// the end of data, and compares the results with sha256.Sum256.
func checkWay(t *testing.T, w way, data []byte, off int) {
	t.Helper()
	data = data[:len(data)-len(data)%sha256.BlockSize]
	own, whole := w.advance(stateAfter(nil), stateAfter(data[:off]), data[off:])
	for _, c := range []struct {
		state   State
		message []byte
	}{{own, data[off:]}, {whole, data}} {
		if got := Resume(c.state, int64(len(c.message))).Sum(nil); [sha256.Size]byte(got) != sha256.Sum256(c.message) {
			t.Fatalf("%d bytes after %d: wrong hash of the last %d", len(data)-off, off, len(c.message))
		}
	}
}

// eachWay runs a subtest for each way, also for those that Advance does not choose here.
func eachWay(t *testing.T, test func(*testing.T, way)) {
	for _, w := range append(slices.Clone(assembly), plainGo) {
		t.Run(w.name, func(t *testing.T) {
			if !w.usable {
				t.Skipf("the processor lacks %s instructions, or GODEBUG turns them off", w.name)
			}
			test(t, w)
		})
	}
}

func TestEachWayAgreesWithStandardLibrary(t *testing.T) {
	data := sample(1 << 18)
	eachWay(t, func(t *testing.T, w way) {
		for n := range 40 {
			checkWay(t, w, data[n:][:(2+n)*sha256.BlockSize], 2*sha256.BlockSize) // at any alignment in memory
		}
		for _, n := range []int{1<<16 - 64, 1 << 16, 1<<16 + 64, 1 << 18} {
			checkWay(t, w, data[:n], 0)
		}
		checkWay(t, w, slices.Repeat([]byte{0xff}, 1<<12), sha256.BlockSize)
	})
}

func FuzzAdvance(f *testing.F) {
	f.Add(sample(1000), uint8(3))
	f.Fuzz(func(t *testing.T, data []byte, before uint8) {
		eachWay(t, func(t *testing.T, w way) {
			checkWay(t, w, data, min(int(before), len(data)/sha256.BlockSize)*sha256.BlockSize)
		})
	})
}

func TestWrongAssemblyIsNotUsed(t *testing.T) {
	right, lacking := way{"right", true, inTurn}, way{"lacking", false, nil}
	wrong := way{"wrong", true, func(a, b State, blocks []byte) (State, State) {
		a, _ = inTurn(a, b, blocks)
		return a, a
	}}
	for name, row := range map[string]struct {
		ways    []way
		want    way
		refused bool
	}{
		"no assembly":              {nil, plainGo, false},
		"the processor lacks it":   {[]way{lacking}, plainGo, false},
		"it is right":              {[]way{right, wrong}, right, false},
		"it is wrong":              {[]way{wrong}, plainGo, true},
		"only the second is right": {[]way{wrong, right}, right, true},
	} {
		if got, err := choose(row.ways); got.name != row.want.name || (err != nil) != row.refused {
			t.Errorf("%s: got %s, %v", name, got.name, err)
		}
	}
}

func TestAssemblyPassesSelfTest(t *testing.T) {
	if err := Check(); err != nil {
		t.Error(err)
	}
}

func TestOnlySHA256AtEndOfBlockHasState(t *testing.T) {
	if stateAfter(make([]byte, 65)).Known() || StateOf(sha512.New()).Known() || StateOf(sha256.New224()).Known() {
		t.Error("got a state that cannot be resumed")
	}
}

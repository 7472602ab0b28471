package tunnel

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/mirror/origin"
)

const echo = "echo.test:443" // answers with the first four bytes, and closes

// start returns how a host dials through a seed. Call it within a synctest bubble.
func start(t *testing.T) (dial func(address string) (origin.Carried, error)) {
	hosts, stop := hosttest.New(t, 2, 1000, time.Millisecond)
	h, seed := hosts[0], hosts[1]
	t.Cleanup(func() {
		_, _ = h.Close(), seed.Close()
		stop()
	})
	t.Cleanup(Serve(seed, func(_ context.Context, to origin.Target) (origin.Carried, error) {
		if to.Address != echo {
			return origin.Carried{}, origin.ErrNotCarried
		}
		ours, theirs := net.Pipe()
		go func() {
			_, _ = io.CopyN(theirs, theirs, 4)
			_ = theirs.Close()
		}()
		return origin.Carried{Conn: ours, Private: true}, nil
	}))
	if err := h.Connect(t.Context(), peer.AddrInfo{ID: seed.ID(), Addrs: seed.Addrs()}); err != nil {
		t.Fatal(err)
	}
	return func(address string) (origin.Carried, error) {
		return Dial(t.Context(), h, seed.ID(), origin.Target{Address: address})
	}
}

func TestHostGetsTheLastBytesOrTheRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := start(t)
		c, err := dial(echo)
		if err != nil || !c.Private {
			t.Fatalf("%+v: %v", c, err)
		}
		defer c.Close()
		time.Sleep(2 * openTimeout)
		_, _ = c.Write([]byte("ping"))
		if got, err := io.ReadAll(c); string(got) != "ping" || err != nil {
			t.Errorf("%q: %v", got, err)
		}
		if _, err := dial("other.test:443"); err == nil || !strings.Contains(err.Error(), origin.ErrNotCarried.Error()) {
			t.Error(err)
		}
	})
}

func TestIdleConnectionsGiveTheirPlacesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := start(t)
		for i := range maxHostConns + 1 {
			if _, err := dial(echo); (err == nil) != (i < maxHostConns) {
				t.Fatalf("connection %d: %v", i, err)
			}
		}
		time.Sleep(idleTime)
		if _, err := dial(echo); err != nil {
			t.Error(err)
		}
	})
}

// TestFullSeedClosesOnlyTheIdlestConnection: the others may wait for a slow registry.
func TestFullSeedClosesOnlyTheIdlestConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv := &server{conns: share.New(maxConns, maxHostConns)}
		var closed []int
		open := func(i int) (*trackedConn, error) {
			host := peer.ID(strconv.Itoa(i / maxHostConns))
			ctx, cancel := context.WithTimeout(t.Context(), openTimeout)
			defer cancel()
			release, err := srv.takePlace(ctx, host)
			if err != nil {
				return nil, err
			}
			return srv.carried.add(host, func() { closed = append(closed, i); release() }), nil
		}
		oldest, _ := open(0)
		for i := 1; i < maxConns; i++ {
			time.Sleep(time.Millisecond)
			if _, err := open(i); err != nil {
				t.Fatal(err)
			}
		}
		_, _ = noting{io.Discard, oldest}.Write([]byte("request"))
		if _, err := open(maxConns); err != nil || !slices.Equal(closed, []int{1}) {
			t.Errorf("a new host: closed %v: %v", closed, err)
		}
		if _, err := open(maxConns - 1); err == nil || len(closed) != 1 {
			t.Errorf("a host that has its share: closed %v: %v", closed, err)
		}
	})
}

func FuzzMessage(f *testing.F) {
	f.Add([]byte("\x00\x02{}rest"))
	f.Add([]byte("\xff\xff{"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bytes.NewReader(data)
		if readMessage(r, new(origin.Target)) == nil && len(data)-r.Len() != 2+int(binary.BigEndian.Uint16(data)) {
			t.Errorf("%d bytes are left", r.Len())
		}
	})
}

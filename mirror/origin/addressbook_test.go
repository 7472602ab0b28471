package origin

import (
	"context"
	"net"
	"net/http/httptrace"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

func TestConnectionsWaitOnceForASlowNameServer(t *testing.T) {
	const first, second, slow = "10.0.0.1:443", "10.0.0.2:443", 1200 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		b := newAddressBook(Config{})
		for _, step := range []struct {
			name          string
			pause, lookup time.Duration
			named         string // by the name server; nothing listens at another address unless it is reached
			took          time.Duration
			reached       string
		}{
			{"the first", 0, slow, first, slow, first},
			{"the next", 0, slow, first, lookupHeadStart, first},
			{"a quick name server counts", 0, 0, second, 0, second},
			{"the last address is gone", 0, slow, first, slow, first},
			{"the last address is old", 2 * addressTTL, slow, first, slow, first},
		} {
			time.Sleep(step.pause)
			b.connect = func(ctx context.Context, d net.Dialer, network, address string) (net.Conn, error) {
				if address == "reg.test:443" && sleep.For(ctx, step.lookup) {
					address = step.named
				}
				if address != step.reached {
					return nil, net.ErrClosed
				}
				conn, _ := net.Pipe()
				return memConn{conn, netip.MustParseAddrPort(address)}, d.Control(network, address, nil)
			}
			began := time.Now()
			conn, err := b.dial(t.Context(), "tcp", "reg.test:443", private)
			if err != nil || conn.RemoteAddr().String() != step.reached || time.Since(began) != step.took {
				t.Errorf("%s: after %v: %v, %v", step.name, time.Since(began), conn, err)
			}
			synctest.Wait()
		}
	})
}

func TestSilentAddressDoesNotHideTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newAddressBook(Config{})
		b.connect = func(ctx context.Context, d net.Dialer, network, address string) (net.Conn, error) {
			switch address {
			case "reg.test:443":
				addrs := []net.IPAddr{{IP: net.IP{10, 0, 0, 1}}, {IP: net.IP{10, 0, 0, 2}}, {IP: net.IP{10, 0, 0, 3}}}
				httptrace.ContextClientTrace(ctx).DNSDone(httptrace.DNSDoneInfo{Addrs: addrs})
			case "10.0.0.3:443":
				conn, _ := net.Pipe()
				return conn, d.Control(network, address, nil)
			}
			sleep.For(ctx, dialTimeout)
			return nil, net.ErrClosed
		}
		began := time.Now()
		if _, err := b.dial(t.Context(), "tcp", "reg.test:443", private); err != nil || time.Since(began) != firstAddressHeadStart {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		if _, err := b.dial(t.Context(), "tcp", "reg.test:443", public); err == nil {
			t.Error("reached an address that is not allowed")
		}
	})
}

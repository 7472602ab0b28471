package origin

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
)

func TestKindOf(t *testing.T) {
	for _, tt := range []struct {
		addr string
		want addressKinds
	}{
		{"93.184.216.34", public},
		{"2606:2800:220:1::1", public},
		{"10.0.0.1", private},
		{"172.16.0.1", private},
		{"172.32.0.1", public},
		{"192.168.1.1", private},
		{"100.64.0.1", private},
		{"fc00::1", private},
		{"127.0.0.1", loopback},
		{"127.255.255.254", loopback},
		{"::1", loopback},
		{"0.0.0.0", loopback},
		{"0.1.2.3", loopback},
		{"::", loopback},
		{"::ffff:127.0.0.1", loopback},
		{"169.254.169.254", linkLocal},
		{"::ffff:169.254.169.254", linkLocal},
		{"64:ff9b::a9fe:a9fe", linkLocal},
		{"64:ff9b::7f00:1", loopback},
		{"64:ff9b::5db8:d822", public},
		{"fe80::1%eth0", linkLocal},
		{"fd00:ec2::254", linkLocal},
		{"100.100.100.200", linkLocal},
		{"168.63.129.16", linkLocal},
		{"192.0.0.192", linkLocal},
		{"224.0.0.1", 0},
		{"ff02::1", 0},
		{"255.255.255.255", 0},
	} {
		if got := kindOf(netip.MustParseAddr(tt.addr)); got != tt.want {
			t.Errorf("%s is %s, want %s", tt.addr, got, tt.want)
		}
	}
}

// The real dialer checks the resolved address, and refuses it before it connects.
func TestDialerRefusesAddresses(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for _, host := range []string{"127.0.0.1", "localhost", "0.0.0.0"} {
		conn, err := newAddressBook(Config{}).dial(context.Background(), "tcp", net.JoinHostPort(host, port), public|private)
		if !errors.Is(err, ErrRefused) {
			t.Errorf("%s: %v, want ErrRefused", host, err)
		}
		if conn != nil {
			conn.Close()
		}
	}
	conn, err := newAddressBook(Config{}).dial(context.Background(), "tcp", l.Addr().String(), loopback)
	if err != nil {
		t.Fatal(err)
	}
	if got := kindOfConn(conn.RemoteAddr()); got != loopback {
		t.Errorf("connection is %s", got)
	}
	conn.Close()
}

func TestGuardClient(t *testing.T) {
	for address, ok := range map[string]bool{
		"93.184.216.34:443": true, "10.0.0.1:443": true, "[fc00::1]:443": true,
		"127.0.0.1:443": false, "[::ffff:127.0.0.1]:443": false, "0.0.0.0:443": false, "169.254.169.254:80": false, "[fe80::1%1]:443": false,
	} {
		if err := GuardClient("tcp", address, nil); (err == nil) != ok {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestOwnAddress(t *testing.T) {
	local := []netip.Addr{netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("fe80::1%eth0")}
	for address, own := range map[string]bool{
		"10.0.0.5": true, "::ffff:10.0.0.5": true, "fe80::1": true, "127.8.8.8": true, "::": true,
		"10.0.0.6": false, "93.184.216.34": false,
	} {
		if OwnAddress(netip.MustParseAddr(address), local) != own {
			t.Errorf("%s: want %v", address, own)
		}
	}
}

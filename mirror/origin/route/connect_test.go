package route

import (
	"context"
	"net"
	"net/url"
	"strings"
	"testing"
)

func TestConnectAsksTheProxy(t *testing.T) {
	type turn struct{ hears, says string }
	for name, row := range map[string]struct {
		proxy, dialled string
		turns          []turn
		err            string
	}{
		"HTTP":    {"http://p.test", "p.test:80", []turn{{"CONNECT reg.test:443 ", "HTTP/1.1 200 OK\r\n\r\n"}}, ""},
		"refused": {"http://a:b@p.test:3128", "p.test:3128", []turn{{"Basic YTpi", "HTTP/1.1 403 No\r\n\r\n"}}, "refused the connection: 403"},
		"SOCKS":   {"socks5://p.test", "p.test:1080", []turn{{"\x05", "\x05\x00"}, {"reg.test\x01\xbb", "\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer ours.Close()
			go func() {
				defer theirs.Close()
				for _, turn := range row.turns {
					got := make([]byte, 1024)
					if _, _ = theirs.Read(got); !strings.Contains(string(got), turn.hears) {
						return
					}
					_, _ = theirs.Write([]byte(turn.says))
				}
			}()
			proxy, _ := url.Parse(row.proxy)
			transport := NewTransport(func(_ context.Context, _, address string) (net.Conn, error) {
				if address != row.dialled {
					t.Errorf("dialled %s", address)
				}
				return ours, nil
			}, nil, *proxy)
			_, err := Connect(t.Context(), transport, proxy, "reg.test:443")
			if (err == nil) != (row.err == "") || err != nil && !strings.Contains(err.Error(), row.err) {
				t.Errorf("got %v, want %q", err, row.err)
			}
		})
	}
}

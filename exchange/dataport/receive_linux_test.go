package dataport

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/wire"
)

// receiverPair returns both ends of a TCP connection, and a body of size bytes that comes over it.
func receiverPair(t *testing.T, size int64) (sender net.Conn, r *receiver, b *body) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	sender, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = c.Close(), sender.Close() })
	r = newReceiver(c).(*receiver)
	return sender, r, newBody(&http.Response{Body: r, ContentLength: size}, r).(*body)
}

func TestSocketWaitsForPortions(t *testing.T) {
	for name, row := range map[string]struct {
		portion Portion
		bulk    time.Duration
		left    int64
		want    int
	}{
		"any bytes":             {AnyBytes, time.Hour, 1 << 20, 1},
		"small":                 {SmallPortions, time.Hour, 1 << 20, wakeSize},
		"small, near the end":   {SmallPortions, time.Hour, restSize, 1},
		"large":                 {LargePortions, time.Hour, 1 << 20, chunkSize},
		"large, near the end":   {LargePortions, time.Hour, maxRecord + 100, 100},
		"large, last record":    {LargePortions, time.Hour, maxRecord, 1},
		"large, unknown length": {LargePortions, time.Hour, -1, 1},
		"large, slow peer":      {LargePortions, 0, 1 << 20, wakeSize},
	} {
		t.Run(name, func(t *testing.T) {
			sender, r, b := receiverPair(t, row.left)
			b.portion, b.bulkEnd = row.portion, time.Now().Add(row.bulk)
			go func() { // however much the reader waits for, the end of the connection wakes it
				_, _ = sender.Write([]byte{1})
				_ = sender.Close()
			}()
			if _, err := b.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			if got := wakeSizeOf(t, r.Conn); got != row.want {
				t.Errorf("the socket waits for %d bytes, want %d", got, row.want)
			}
			if _, err := b.Read(make([]byte, 1)); err != io.EOF || r.buf != nil {
				t.Errorf("at the end: %v; holds a buffer: %v", err, r.buf != nil)
			}
		})
	}
}

func TestBytesOfTricklingPeerAreReadAfterBulkTime(t *testing.T) {
	sender, r, b := receiverPair(t, 1<<20)
	WaitFor(b, LargePortions)
	read := make(chan error)
	go func() {
		_, err := io.ReadFull(b, make([]byte, wakeSize))
		read <- err
	}()
	testkit.Eventually(t, "a waiting reader", func() bool { return wakeSizeOf(t, r.Conn) > 1 })
	_, _ = sender.Write(make([]byte, wakeSize))
	if err := <-read; err != nil {
		t.Error(err)
	}
}

func TestReceiverReadsAllThatHasArrived(t *testing.T) {
	sent := make([]byte, 40<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	sender, r, b := receiverPair(t, 1<<20)
	_, _ = sender.Write(sent)
	testkit.Eventually(t, "the bytes in the socket", func() bool {
		var n int
		withSocket(r.Conn, func(fd int) { n, _ = unix.IoctlGetInt(fd, unix.SIOCINQ) })
		return n == len(sent)
	})
	got := make([]byte, len(sent))
	_, _ = b.Read(got[:1])
	if n := Buffered(b); n <= 0 || n >= int64(len(sent)) {
		t.Errorf("%d bytes are buffered", n)
	}
	_ = r.Close() // the rest needs no system call
	if _, err := io.ReadFull(b, got[1:]); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("wrong bytes: %v", err)
	}
}

// With a bulkTime that does not end, waiting for more bytes than come would hang.
func TestLargePortionsEndWithTheirBody(t *testing.T) {
	for name, edit := range map[string]func(*Config){"encrypted": nil, "plaintext": plaintext} {
		t.Run(name, func(t *testing.T) {
			a, b := startNode(t, edit), startNode(t, edit)
			connect(t, a, b)
			for line := range 2 {
				resp, err := a.GetOn(t.Context(), b.host.ID(), line, wire.PiecePath(largeBlob, 0), nil)
				if err != nil {
					t.Fatal(err)
				}
				WaitFor(resp.Body, LargePortions)
				large := resp.Body.(*body)
				large.bulkEnd = time.Now().Add(time.Hour)
				if got, err := io.ReadAll(large); err != nil || !bytes.Equal(got, largeData) {
					t.Fatalf("line %d: %d bytes, %v", line, len(got), err)
				}
				_ = resp.Body.Close()
				if err := a.Greet(t.Context(), b.host.ID(), line); err != nil {
					t.Errorf("line %d, the next response: %v", line, err)
				}
				if got := wakeSizeOf(t, large.from.Conn); got != 1 {
					t.Errorf("line %d: the socket still waits for %d bytes", line, got)
				}
			}
		})
	}
}

func wakeSizeOf(t *testing.T, c net.Conn) (bytes int) {
	t.Helper()
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	if err := raw.Control(func(fd uintptr) { bytes, failed = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT) }); err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	return bytes
}

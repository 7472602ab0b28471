//go:build linux

package systemd

import (
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sync/semaphore"

	"github.com/meshd-project/meshd/internal/sockets"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// manager stands in for systemd. It reads its messages only when it starts a process.
type manager struct {
	dir    string
	notify *net.UnixConn
}

func newManager(t *testing.T) manager {
	dir := t.TempDir()
	path := filepath.Join(dir, "n")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path})
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return manager{dir, conn}
}

// start returns the store of a new process, with all sockets that were stored since the last call.
// It ignores removals, as if those messages were lost.
func (m manager) start(t *testing.T) *Store {
	must(t, Notify("END"))
	files := make(map[string]*os.File)
	for {
		text, control := make([]byte, 200), make([]byte, 200)
		n, controlLen, _, _, err := m.notify.ReadMsgUnix(text, control)
		must(t, err)
		if string(text[:n]) == "END" {
			return newStore(m.dir, files)
		}
		if name, ok := strings.CutPrefix(string(text[:n]), "FDSTORE=1\nFDNAME="); ok {
			messages, err := syscall.ParseSocketControlMessage(control[:controlLen])
			must(t, err)
			fds, err := syscall.ParseUnixRights(&messages[0])
			must(t, err)
			files[name] = os.NewFile(uintptr(fds[0]), name)
		}
	}
}

func TestChangedAddressFreesItsPort(t *testing.T) {
	m := newManager(t)
	old, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer old.Close() // it stands for the copy that systemd has not closed yet
	must(t, m.start(t).KeepListener("addr", "old", old))
	if got := m.start(t).TakeListeners(map[string]string{"addr": "new"}); len(got) > 0 {
		t.Errorf("taken: %v", got)
	}
	l, err := net.Listen("tcp", old.Addr().String())
	must(t, err)
	l.Close()
}

func TestHangingStartClosesThePort(t *testing.T) {
	m := newManager(t)
	old, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer old.Close()
	must(t, m.start(t).KeepListener("addr", "same", old))
	client, err := net.Dial("tcp", old.Addr().String())
	must(t, err)
	defer client.Close()
	s := m.start(t)
	s.discardUntaken()
	_, err = client.Read(make([]byte, 1))
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the waiting client: %v", err)
	}
	if got := s.TakeListeners(map[string]string{"addr": "same"}); len(got) > 0 {
		t.Errorf("taken: %v", got)
	}
}

func TestOnlyOneRequestWaitsForABusySystemd(t *testing.T) {
	s := newManager(t).start(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	must(t, err)
	defer conn.Close()
	q := NewRequests(s, nil)
	q.slots = semaphore.NewWeighted(math.MaxInt) // more than the queue of messages holds
	for stored := true; stored; {
		_, stored = q.put(conn, "/")
	}
	if name, _ := q.put(conn, "/"); name != "" {
		t.Error("the next request has waited too")
	}
}

func TestNextProcessFinishesRequest(t *testing.T) {
	for _, row := range []struct {
		name       string
		keep       Keep
		sent, want string // before the restart, and in all
		wantErr    error
	}{
		{"no response yet", UntilResponse, "", "/blob?a=b bytes=3-", nil},
		{"no response yet, kept to the end", UntilEnd, "", "/blob?a=b bytes=3-", nil},
		{"in the body", UntilResponse, "half", "half", io.ErrUnexpectedEOF},
		{"in the body, kept to the end", UntilEnd, "half", "half", io.ErrUnexpectedEOF},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := newManager(t)
			first := m.start(t)
			keep := func(*http.Request) Keep { return row.keep }
			requests := NewRequests(first, keep)
			waiting := make(chan struct{})
			old := httptest.NewUnstartedServer(requests.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Length", "1000")
				if row.sent != "" {
					io.WriteString(w, row.sent)
					http.NewResponseController(w).Flush()
				}
				close(waiting)
				<-r.Context().Done()
				io.WriteString(w, "too late")
			})))
			sockets.NewConnLimit(10).Apply(old.Config)
			must(t, first.KeepListener("addr", "same", old.Listener))
			old.Start()
			var body string
			done := make(chan error)
			go func() {
				var err error
				body, err = get(old.URL + "/blob?a=b")
				done <- err
			}()
			<-waiting
			requests.Abandon()
			old.CloseClientConnections()
			old.Close()

			second := m.start(t)
			l := second.TakeListeners(map[string]string{"addr": "same"})["addr"]
			defer l.Close()
			go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				io.WriteString(w, r.RequestURI+" "+r.Header.Get("Range"))
			}))
			for _, f := range second.inherited { // ends the silence, as the client's timeout would
				must(t, withFD(f, func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_RD) }))
			}
			NewRequests(second, keep)
			err := <-done
			if body != row.want || !errors.Is(err, row.wantErr) {
				t.Errorf("got %q, %v; want %q, %v", body, err, row.want, row.wantErr)
			}
		})
	}
}

func get(url string) (string, error) {
	req, _ := http.NewRequest(http.MethodGet, url, nil)
	req.Header.Set("Range", "bytes=3-")
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

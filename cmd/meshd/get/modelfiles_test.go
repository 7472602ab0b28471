package get

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/mirror/hub"
)

// manyFiles returns count files, in the order of their names.
func manyFiles(count int) string {
	var files []string
	for i := range count {
		files = append(files, fmt.Sprintf("f%02d=content-%d", i, i))
	}
	return strings.Join(files, " ")
}

// holdFiles makes the hub respond to no request for a file until smallAtOnce of them have come.
// respond then handles each.
func (m *testModel) holdFiles(respond func(http.ResponseWriter, *http.Request, http.Handler)) {
	var came atomic.Int32
	all := make(chan struct{})
	m.server.Front = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !strings.Contains(r.URL.Path, "/resolve/") {
			next.ServeHTTP(w, r)
			return
		}
		if came.Add(1) == smallAtOnce {
			close(all)
		}
		select {
		case <-all:
			respond(w, r, next)
		case <-r.Context().Done():
		}
	}
}

// tally is a Progress that remembers its state.
type tally struct {
	silent
	have, size int64
	ends       int
}

func (p *tally) Start(_ string, have, size int64) { p.have, p.size = have, size }
func (p *tally) Add(n int)                        { p.have += int64(n) }
func (p *tally) Done(error)                       { p.ends++ }

func TestSmallFilesComeTogetherUnderOneBar(t *testing.T) {
	m := newTestModel(t, "")
	files := parseFiles(manyFiles(20))
	files["large"] = sample(1, smallFile+1)
	m.server.Commit("models/org/model", "main", files)
	m.holdFiles(func(w http.ResponseWriter, r *http.Request, next http.Handler) { next.ServeHTTP(w, r) })
	bars := map[string]*tally{}
	m.Progress = func(name string) Progress {
		bars[filepath.Base(name)] = &tally{silent: silent{out: io.Discard}}
		return bars[filepath.Base(name)]
	}
	must(t, m.Run(t.Context()))
	must(t, os.Remove(m.Target+"large"))
	m.expect(manyFiles(20))
	want := map[string]int64{"model (20 small files)": 190, "large": smallFile + 1}
	for name, p := range bars {
		if p.have != want[name] || p.size != want[name] || p.ends != 1 || len(bars) != len(want) {
			t.Errorf("one of %d bars, %s: %+v", len(bars), name, *p)
		}
	}
}

func TestSmallFileCostsOneRequest(t *testing.T) {
	m := newTestModel(t, manyFiles(3))
	must(t, m.Run(t.Context()))
	if got := m.server.Requests(); got["resolve"] != 3 {
		t.Errorf("requests for three files: %v", got)
	}
}

func TestFailedFileEndsTheOthers(t *testing.T) {
	m := newTestModel(t, manyFiles(20))
	var mended atomic.Bool
	m.holdFiles(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		switch {
		case mended.Load():
			next.ServeHTTP(w, r)
		case strings.HasSuffix(r.URL.Path, "/f03"):
			http.NotFound(w, r)
		default:
			<-r.Context().Done()
		}
	})
	var events strings.Builder
	m.Progress = func(name string) Progress { return NewProgress(&events, true, name) }
	if err := m.Run(t.Context()); code(err) != ExitNotFound || !strings.HasPrefix(err.Error(), "f03: ") {
		t.Errorf("exit code %d: %v", code(err), err)
	}
	if text := events.String(); strings.Contains(text, "interrupted") || strings.Contains(text, `"event":"done"`) {
		t.Errorf("the events do not name the cause:\n%s", text)
	}
	if left, _ := filepath.Glob(filepath.Clean(m.Target) + "*"); len(left) > 0 {
		t.Errorf("left %q", left)
	}
	mended.Store(true)
	must(t, m.Run(t.Context()))
	m.expect(manyFiles(20))
}

func TestFilesThatLoseTheNodeSaySoOnce(t *testing.T) {
	m := newTestModel(t, manyFiles(20))
	m.Node = m.startNodeThatOnlyLists()
	must(t, m.Run(t.Context()))
	m.expect(manyFiles(20))
	if m.notes != "from the hub: the node does not answer\n" {
		t.Errorf("notes: %s", m.notes)
	}
}

// startNodeThatOnlyLists starts a node that hangs up at each request for a file.
func (m *testModel) startNodeThatOnlyLists() (addr string) {
	at, err := url.Parse(m.server.URL)
	must(m.t, err)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/resolve/") {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set(hub.URLHeader, m.server.URL)
		http.StripPrefix(hub.Prefix, httputil.NewSingleHostReverseProxy(at)).ServeHTTP(w, r)
	}))
	m.t.Cleanup(node.Close)
	return node.Listener.Addr().String()
}

func TestSumForgetsBytesOfFileThatStartsAgain(t *testing.T) {
	shown := &tally{}
	sum := &sumProgress{shown: shown, size: 20}
	a, b := sum.file(), sum.file()
	a.Start("", 4, 10)
	b.Start("", 0, 10)
	b.Add(7)
	b.Start("", 0, 10)
	if shown.have != 4 || shown.size != 20 {
		t.Errorf("%d of %d bytes", shown.have, shown.size)
	}
}

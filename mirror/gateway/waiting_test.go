package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/send"
)

// slowFile is a file that makes its readers wait.
type slowFile struct {
	*fakeFile
	began time.Time
	open  time.Duration // duration of Open
	first time.Duration // from Open to the first byte
	fails error         // of Open
}

func (s *slowFile) Stat(context.Context, Request) (File, error) { return s, nil }

func (s *slowFile) Waiting() Waiting {
	return Waiting{Read: int64(time.Since(s.began) / time.Second), Reader: Here}
}

func (s *slowFile) Open(ctx context.Context, off, n int64) (send.Content, error) {
	time.Sleep(s.open)
	return s, s.fails
}

func (s *slowFile) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	time.Sleep(s.first)
	return s.fakeFile.WriteRange(ctx, w, off, n)
}

// interimRecorder records the progress reports in interim responses apart from the final response.
type interimRecorder struct {
	*httptest.ResponseRecorder
	reports []string
}

func (i *interimRecorder) WriteHeader(status int) {
	if status == http.StatusProcessing {
		i.reports = append(i.reports, i.Header().Get(WaitHeader))
		return
	}
	i.ResponseRecorder.WriteHeader(status)
}

// Clients that ask for progress get it once a second until the answer begins; others get none.
func TestProgressWhileWaiting(t *testing.T) {
	for _, row := range []struct {
		name    string
		header  string // WaitHeader of the request
		minor   int    // 0 for HTTP/1.0, 1 for HTTP/1.1
		file    slowFile
		reports int
		status  int
	}{
		{"not asked for", "", 1, slowFile{open: 5 * time.Second}, 0, 200},
		{"HTTP/1.0", "1", 0, slowFile{open: 5 * time.Second}, 0, 200},
		{"no wait", "1", 1, slowFile{}, 0, 200},
		{"slow open", "1", 1, slowFile{open: 3500 * time.Millisecond}, 3, 200},
		{"slow open and slow first byte", "1", 1, slowFile{open: 1500 * time.Millisecond, first: 2 * time.Second}, 3, 200},
		{"failure", "1", 1, slowFile{open: 2500 * time.Millisecond, fails: problem(Unreachable, 502, "gone")}, 2, 502},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := row.file
				f.fakeFile, f.began = &fakeFile{data: []byte("data"), info: Info{Size: -1, Tag: "t"}}, time.Now()
				r := httptest.NewRequest(http.MethodGet, "http://127.0.0.1/mesh/http://a.example/f", nil)
				r.ProtoMajor, r.ProtoMinor = 1, row.minor
				if row.header != "" {
					r.Header.Set(WaitHeader, row.header)
				}
				w := &interimRecorder{ResponseRecorder: httptest.NewRecorder()}
				New(Config{}, &f).ServeHTTP(w, r)
				var want []string
				for i := range row.reports {
					want = append(want, fmt.Sprintf(`{"read":%d,"reader":"here"}`, i+1))
				}
				if !slices.Equal(w.reports, want) || w.Code != row.status || w.Header().Get(WaitHeader) != "" {
					t.Errorf("got %q, then %d %v", w.reports, w.Code, w.Header())
				}
			})
		})
	}
}

// If the client leaves, no more progress is reported.
func TestProgressEndsWithTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := slowFile{fakeFile: &fakeFile{data: []byte("data")}, open: 5 * time.Second, fails: context.Canceled}
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1/mesh/http://a.example/f", nil)
		r.Header.Set(WaitHeader, "1")
		w := &interimRecorder{ResponseRecorder: httptest.NewRecorder()}
		func() {
			defer func() {
				if p := recover(); p != http.ErrAbortHandler {
					t.Errorf("%v", p)
				}
			}()
			New(Config{}, &f).ServeHTTP(w, r)
		}()
		if len(w.reports) != 1 {
			t.Errorf("got %q", w.reports)
		}
	})
}

// FuzzParseWaiting checks that every accepted value survives a round trip.
func FuzzParseWaiting(f *testing.F) {
	f.Add(`{"read":12,"reader":"here"}`)
	f.Add(`{"read":-1,"address":"\u001b[2J"}`)
	f.Fuzz(func(t *testing.T, value string) {
		w, ok := ParseWaiting(value)
		if !ok {
			return
		}
		if w.Read < 0 {
			t.Errorf("%+v", w)
		}
		text, err := json.Marshal(w)
		if again, ok := ParseWaiting(string(text)); err != nil || len(text) <= maxWaiting && (!ok || again != w) {
			t.Errorf("%+v, then %+v", w, again)
		}
	})
}

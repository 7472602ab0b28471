package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/mirror/send"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeFile implements Files, File and send.Content with one file, whatever the URL.
type fakeFile struct {
	data     []byte
	info     Info
	err      error // of Stat
	failAt   int   // readers fail after this many bytes; 0 is never, -1 is before the first byte
	changes  int   // how many more readers fail before the first byte
	requests []Request
	opened   []int64 // off and n of each Open
	deadline bool    // the last Open had a deadline
}

func (f *fakeFile) Stat(ctx context.Context, q Request) (File, error) {
	f.requests = append(f.requests, q)
	if errors.Is(f.err, context.DeadlineExceeded) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return f, f.err
}

func (f *fakeFile) Info() Info { return f.info }

func (f *fakeFile) Open(ctx context.Context, off, n int64) (send.Content, error) {
	_, f.deadline = ctx.Deadline()
	f.opened = append(f.opened, off, n)
	return f, nil
}

func (f *fakeFile) Waiting() Waiting { return Waiting{} }

func (f *fakeFile) Size() int64  { return int64(len(f.data)) }
func (f *fakeFile) Close() error { return nil }

func (f *fakeFile) WriteRange(_ context.Context, w io.Writer, off, n int64) error {
	if n < 0 {
		n = int64(len(f.data)) - off
	}
	changed := &Error{Code: Changed, Status: 409, Err: errors.New("changed")}
	if f.changes--; f.changes >= 0 || f.failAt < 0 {
		return changed
	}
	if f.failAt > 0 {
		_, err := w.Write(f.data[off : off+int64(f.failAt)])
		return errors.Join(err, changed)
	}
	_, err := w.Write(f.data[off : off+n])
	return err
}

func newFakeFile() *fakeFile {
	data := bytes.Repeat([]byte("0123456789"), 10)
	return &fakeFile{data: data, info: Info{Tag: "t", Size: int64(len(data)), Header: http.Header{"Content-Type": {"text/x"}}}}
}

// do sends one request with header name, value pairs to a server around h.
func do(t testing.TB, h http.Handler, method, target string, headers ...string) (*http.Response, string, error) {
	t.Helper()
	s := httptest.NewServer(h)
	defer s.Close()
	req, err := http.NewRequest(method, s.URL+"/", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.URL.Opaque = target
	for i := 0; i < len(headers); i += 2 {
		if headers[i] == "Host" {
			req.Host = headers[i+1]
			continue
		}
		req.Header.Set(headers[i], headers[i+1])
	}
	tr := &http.Transport{DisableCompression: true}
	defer tr.CloseIdleConnections()
	resp, err := tr.RoundTrip(req)
	if err != nil {
		return nil, "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, string(body), err
}

const target = "/mesh/https://a.example/b//c?d=/e"

func TestAnswers(t *testing.T) {
	for _, row := range []struct {
		name    string
		method  string
		headers []string
		edit    func(*fakeFile)
		status  int
		body    string // of 2xx
		code    Code
	}{
		{"whole", "GET", nil, nil, 200, strings.Repeat("0123456789", 10), ""},
		{"head", "HEAD", nil, nil, 200, "", ""},
		{"range", "GET", []string{"Range", "bytes=5-12"}, nil, 206, "56789012", ""},
		{"suffix", "GET", []string{"Range", "bytes=-3"}, nil, 206, "789", ""},
		{"two ranges", "GET", []string{"Range", "bytes=0-1,3-4"}, nil, 200, strings.Repeat("0123456789", 10), ""},
		{"another unit", "GET", []string{"Range", "lines=0-1"}, nil, 200, strings.Repeat("0123456789", 10), ""},
		{"past the end", "GET", []string{"Range", "bytes=100-"}, nil, 416, "", BadRequest},
		{"If-Range with this version", "GET", []string{"Range", "bytes=98-", "If-Range", `"t"`}, nil, 206, "89", ""},
		{"If-Range with another version", "GET", []string{"Range", "bytes=98-", "If-Range", `"u"`}, nil, 200, strings.Repeat("0123456789", 10), ""},
		{"range without a tag", "GET", []string{"Range", "bytes=98-"}, func(f *fakeFile) { f.info.Tag = "" }, 200, strings.Repeat("0123456789", 10), ""},
		{"range of a file of unknown size", "GET", []string{"Range", "bytes=98-"}, func(f *fakeFile) { f.info.Size = -1 }, 206, "89", ""},
		{"If-None-Match names it", "GET", []string{"If-None-Match", `"x", W/"t"`}, nil, 304, "", ""},
		{"If-None-Match is *", "GET", []string{"If-None-Match", `*`}, nil, 304, "", ""},
		{"If-None-Match names another", "GET", []string{"If-None-Match", `"x"`}, nil, 200, strings.Repeat("0123456789", 10), ""},
		{"If-Match names another", "GET", []string{"If-Match", `"x"`}, nil, 412, "", Changed},
		{"empty file", "GET", nil, func(f *fakeFile) { f.data, f.info.Size = nil, 0 }, 200, "", ""},
		{"refused", "GET", nil, func(f *fakeFile) { f.err = &Error{Code: Refused, Status: 403, Err: errors.New("no")} }, 403, "", Refused},
		{"internal error", "GET", nil, func(f *fakeFile) { f.err = errors.New("secret detail") }, 502, "", Unreachable},
		{"the origin does not answer", "GET", nil, func(f *fakeFile) { f.err = context.DeadlineExceeded }, 504, "", Timeout},
		{"changed before the first byte", "GET", nil, func(f *fakeFile) { f.changes = maxVersions - 1 }, 200, strings.Repeat("0123456789", 10), ""},
		{"changes all the time", "GET", nil, func(f *fakeFile) { f.failAt = -1 }, 409, "", Changed},
		{"post", "POST", nil, nil, 405, "", BadRequest},
		{"unknown Host", "GET", []string{"Host", "evil.example"}, nil, 403, "", Refused},
		{"cross-site request", "GET", []string{"Sec-Fetch-Site", "cross-site"}, nil, 403, "", Refused},
		{"cross-origin request", "GET", []string{"Origin", "http://evil.example"}, nil, 403, "", Refused},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := newFakeFile()
			if row.edit != nil {
				row.edit(f)
			}
			var cfg Config
			if row.code == Timeout {
				cfg.OpenTimeout = 50 * time.Millisecond
			}
			resp, body, err := do(t, New(cfg, f), row.method, target, row.headers...)
			if err != nil || resp.StatusCode != row.status || Code(resp.Header.Get(ErrorHeader)) != row.code {
				t.Fatalf("%v, %q, %v", resp, body, err)
			}
			if row.code == "" && body != row.body {
				t.Errorf("body %q", body)
			}
			if strings.Contains(body, "secret detail") {
				t.Error("an internal error reached the client")
			}
		})
	}
}

// OpenTimeout does not apply to a file of unknown length: a node may have to read all of it first.
func TestNoDeadlineWithoutLength(t *testing.T) {
	for _, size := range []int64{100, -1} {
		f := newFakeFile()
		f.info.Size = size
		if resp, body, err := do(t, New(Config{}, f), "GET", target); err != nil || resp.StatusCode != 200 || body != string(f.data) {
			t.Errorf("length %d: %v, %q, %v", size, resp, body, err)
		}
		if f.deadline != (size >= 0) {
			t.Errorf("length %d: deadline %v", size, f.deadline)
		}
	}
}

// A failure after the first byte aborts the connection, so that the client notices.
func TestFailureAbortsTheAnswer(t *testing.T) {
	f := newFakeFile()
	f.failAt = 30
	if resp, body, err := do(t, New(Config{}, f), "GET", target); err == nil {
		t.Errorf("%v with %d bytes ended cleanly", resp, len(body))
	}
}

// The Content-Length is the size of the opened file, not the one that the origin told before.
func TestContentLengthIsThatOfTheContent(t *testing.T) {
	for _, told := range []int64{0, 10, 1000, -1} {
		f := newFakeFile()
		f.info.Tag, f.info.Size = "", told
		resp, body, err := do(t, New(Config{}, f), http.MethodGet, target)
		if err != nil || body != string(f.data) || resp.ContentLength != int64(len(f.data)) {
			t.Errorf("told %d: %d bytes, %v", told, len(body), err)
		}
	}
}

// hangingFiles never answers about URLs that have the word hangs.
type hangingFiles struct {
	Files
	end chan struct{}
}

func (f hangingFiles) Stat(ctx context.Context, q Request) (File, error) {
	if strings.Contains(q.URL, "hangs") {
		<-f.end
		return nil, problem(Timeout, http.StatusGatewayTimeout, "late")
	}
	return f.Files.Stat(ctx, q)
}

// Requests that hang use up the share of their file or server, and no other.
func TestHangingRequestsLeaveRoomForOthers(t *testing.T) {
	for name, hanging := range map[string]string{"file": "https://a.example/hangs?sig=", "server": "https://hangs.example/"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				files := hangingFiles{newFakeFile(), make(chan struct{})}
				defer close(files.end)
				h := New(Config{MaxRequests: 2}, files)
				get := func(url string) *httptest.ResponseRecorder {
					w := httptest.NewRecorder()
					h.Serve(w, httptest.NewRequest(http.MethodGet, "/", nil), Request{URL: url})
					return w
				}
				for i := range 10 {
					go get(fmt.Sprint(hanging, i))
				}
				synctest.Wait()
				if w := get(hanging + "more"); w.Code != 503 || w.Header().Get("Retry-After") == "" {
					t.Errorf("above the limit: %d, %v", w.Code, w.Header())
				}
				if w := get("https://a.example/other"); w.Code != 200 {
					t.Errorf("another file: %d", w.Code)
				}
			})
		})
	}
}

// TestParseRequest checks which headers go to the origin.
func TestParseRequest(t *testing.T) {
	f := newFakeFile()
	_, _, err := do(t, New(Config{}, f), "GET", target, "Authorization", "Bearer x", "X-Token", "y", "User-Agent", "curl", "Accept", "*/*",
		"Range", "bytes=0-1", DigestHeader, "sha256:ab", FilterHeader, "sig,date")
	if err != nil || len(f.requests) != 1 {
		t.Fatalf("%v, %v", f.requests, err)
	}
	q := f.requests[0]
	if got := fmt.Sprintf("%v %v %v %v %v", q.URL, q.Header, q.Filter, q.Digest, q.Listed); got != "https://a.example/b//c?d=/e map[Authorization:[Bearer x] X-Token:[y]] [sig date] sha256:ab true" {
		t.Errorf("%s", got)
	}
	if fmt.Sprint(f.opened) != "[0 2]" {
		t.Errorf("opened %v", f.opened)
	}
}

func TestMatch(t *testing.T) {
	for target, want := range map[string]bool{
		"/mesh/http://a/": true, "/mesh/": true, "/mesh": false, "/v2/": false, "http://a.example/mesh/x": false,
	} {
		r := httptest.NewRequest(http.MethodGet, target, nil)
		if got := Match(r); got != want {
			t.Errorf("%s: %v", target, got)
		}
	}
}

// FuzzParseRequest checks that no local header goes to the origin, whatever a client sends.
func FuzzParseRequest(f *testing.F) {
	f.Add("/mesh/http:/a/b", "X-Token", "y")
	f.Fuzz(func(t *testing.T, target, name, value string) {
		r := &http.Request{Method: http.MethodGet, RequestURI: target, Header: http.Header{http.CanonicalHeaderKey(name): {value}}}
		q, err := parseRequest(r)
		if err != nil {
			return
		}
		for k := range q.Header {
			if localHeaders[k] || strings.HasPrefix(k, "Sec-") {
				t.Fatalf("%q goes to the origin", k)
			}
		}
	})
}

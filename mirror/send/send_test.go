package send

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// content is a file that a test gives to its reader in its own way.
type content struct {
	size  int64
	write func(ctx context.Context, w io.Writer, off, n int64) error
}

func (c content) Size() int64  { return c.size }
func (c content) Close() error { return nil }
func (c content) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	return c.write(ctx, w, off, n)
}

// get sends c to w. It returns http.ErrAbortHandler if the connection was cut, and in cut the
// reason.
func get(a Answer, w http.ResponseWriter, c content, headers ...string) (cut, err error) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	return answer(a, w, r, c)
}

// answer is get for a given request.
func answer(a Answer, w http.ResponseWriter, r *http.Request, c content) (cut, err error) {
	a.Open = func(int64, int64) (Content, error) { return c, nil }
	a.WriteTimeout = time.Minute
	a.Cut = func(err error) { cut = err }
	defer func() {
		if v := recover(); v != nil {
			err = v.(error)
		}
	}()
	return nil, a.Send(w, r)
}

// Until a source gives its first byte, the caller can still answer.
func TestFailureBeforeTheFirstByteIsReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := httptest.NewRecorder()
		gone := errors.New("gone")
		src, dst := io.Pipe()
		time.AfterFunc(time.Second, func() { dst.CloseWithError(gone) })
		_, err := get(Answer{Size: 10}, w, content{10, func(_ context.Context, w io.Writer, _, _ int64) error {
			_, err := io.Copy(w, src)
			return err
		}})
		if !errors.Is(err, gone) || len(w.Header()) > 0 {
			t.Errorf("%v, header %v", err, w.Header())
		}
	})
}

// A client that waits for long gets the header without the first byte. What fails later cuts the
// connection.
func TestHeaderGoesOutInTime(t *testing.T) {
	late := errors.New("late")
	for name, fails := range map[string]error{"right": nil, "fails": late} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := httptest.NewRecorder()
				cut, err := get(Answer{Size: 2, HeaderTimeout: time.Second}, w, content{2, func(_ context.Context, to io.Writer, _, _ int64) error {
					time.Sleep(2 * time.Second)
					synctest.Wait()
					if w.Header().Get("Content-Length") != "2" {
						t.Errorf("header %v", w.Header())
					}
					if fails != nil {
						return fails
					}
					_, err := to.Write([]byte("ab"))
					return err
				}})
				if !errors.Is(cut, fails) || (err == nil) != (fails == nil) {
					t.Errorf("%v, %v", cut, err)
				}
			})
		})
	}
}

// An answer has as many bytes as its header says, or it is cut off.
func TestWrongLengthCutsTheAnswer(t *testing.T) {
	for name, row := range map[string]struct {
		writes []int // bytes of each write
		ranges string
		cut    error
	}{
		"short":                 {[]int{3, 1}, "", io.ErrUnexpectedEOF},
		"long":                  {[]int{5, 1}, "", errOverrun},
		"long in one of parts":  {[]int{2, 1}, "bytes=0-1,3-4", errOverrun},
		"short in one of parts": {[]int{1}, "bytes=0-1,3-4", io.ErrUnexpectedEOF},
	} {
		t.Run(name, func(t *testing.T) {
			w := httptest.NewRecorder()
			cut, err := get(Answer{Tag: "t", Size: 5, Parts: true}, w, content{5, func(_ context.Context, w io.Writer, _, _ int64) error {
				for _, n := range row.writes {
					if _, err := w.Write(make([]byte, n)); err != nil {
						return err
					}
				}
				return nil
			}}, "Range", row.ranges)
			if !errors.Is(cut, row.cut) || err != http.ErrAbortHandler {
				t.Errorf("%v, %v", cut, err)
			}
		})
	}
}

func TestNames(t *testing.T) {
	for _, c := range []struct {
		name   string
		values []string
		tag    string
		want   bool
	}{
		{"none", nil, "t", false},
		{"same", []string{`"t"`}, "t", true},
		{"weak", []string{`W/"t"`}, "t", true},
		{"bare", []string{"t"}, "t", true},
		{"star", []string{"*"}, "t", true},
		{"in a list", []string{`"x", "t"`}, "t", true},
		{"in a second line", []string{`"x"`, `"t"`}, "t", true},
		{"other", []string{`"x"`}, "t", false},
		{"no tag", []string{`""`}, "", false},
		{"no tag and star", []string{"*"}, "", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := Names(c.values, c.tag); got != c.want {
				t.Errorf("got %v", got)
			}
		})
	}
}

// The content fails when the client leaves. That cuts the answer only if the client lacks bytes.
func TestClientMayLeaveAfterItsLastByte(t *testing.T) {
	for name, row := range map[string]struct {
		size          int64
		ranges        string
		before, after int // bytes that are written before and after the client leaves
		cut           bool
	}{
		"whole":                   {5, "", 5, 0, false},
		"range":                   {5, "bytes=1-2", 2, 0, false},
		"early":                   {5, "", 4, 0, true},
		"before the last write":   {5, "", 4, 1, true},
		"after one of two ranges": {5, "bytes=0-1,3-4", 2, 0, true},
		"unknown size":            {-1, "", 5, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
			r.Header.Set("Range", row.ranges)
			c := content{row.size, func(ctx context.Context, w io.Writer, _, _ int64) error {
				_, _ = w.Write(make([]byte, row.before))
				leave()
				_, _ = w.Write(make([]byte, row.after))
				return ctx.Err()
			}}
			cut, err := answer(Answer{Tag: "t", Size: row.size, Parts: true}, httptest.NewRecorder(), r, c)
			if (cut != nil) != row.cut || (err != nil) != row.cut {
				t.Errorf("%v, %v", cut, err)
			}
		})
	}
}

package origin

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// editRanges returns a hook that changes which ranges the registry sends.
func editRanges(edit func([]string) []string) origintest.Hook {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		list := strings.Split(strings.TrimPrefix(r.Header.Get("Range"), "bytes="), ",")
		r.Header.Set("Range", "bytes="+strings.Join(edit(list), ","))
		next.ServeHTTP(w, r)
	}
}

func TestPartsAreRightOrFail(t *testing.T) {
	for _, tt := range []struct {
		name         string
		ranges, step int64 // of two bytes each
		size         int64
		hook         origintest.Hook
		want         error
		gets         int
	}{
		{name: "few", ranges: 3, step: 7, size: 1000, gets: 1},
		{name: "adjacent ones are joined", ranges: 2 * maxParts, step: 2, size: 1000, gets: 1},
		{name: "one more than a request takes", ranges: maxParts + 1, step: 3, size: 1000, gets: 2},
		{name: "whole blob", ranges: 3, step: 7, size: 1000, hook: origintest.NoRanges, want: ErrNoParts, gets: 1},
		{name: "400", ranges: 3, step: 7, size: 1000, hook: origintest.Status(400), want: ErrNoParts, gets: 1},
		{name: "416", ranges: 3, step: 7, size: 1000, hook: origintest.Status(416), want: ErrNoParts, gets: 1},
		{name: "404", ranges: 3, step: 7, size: 1000, hook: origintest.Status(404), want: oci.ErrNotFound, gets: 1},
		{name: "only the first", ranges: 3, step: 7, size: 1000, hook: editRanges(func(l []string) []string { return l[:1] }), want: ErrNoParts, gets: 1},
		{name: "only two", ranges: 3, step: 7, size: 1000, hook: editRanges(func(l []string) []string { return l[:2] }), want: ErrNoParts, gets: 1},
		{name: "one for all", ranges: 3, step: 7, size: 1000, hook: editRanges(func([]string) []string { return []string{"0-15"} }), want: ErrNoParts, gets: 1},
		{name: "backwards", ranges: 3, step: 7, size: 1000, hook: editRanges(func(l []string) []string { slices.Reverse(l); return l }), want: ErrNoParts, gets: 1},
		{name: "cut", ranges: 30, step: 7, size: 1000, hook: origintest.Cut(1000), want: ErrUnreachable, gets: 1},
		{name: "other size", ranges: 3, step: 7, size: 999, want: ErrInvalid, gets: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, reg := newMemNetwork(t), origintest.New()
			reg.PushBlob(content)
			reg.Intercept(origintest.Blobs, tt.hook)
			f.serve("http://reg.test", "93.184.216.1", reg.ServeHTTP)
			c := f.client(plain())
			var spans []byterange.Span
			var want, got []byte
			for i := range tt.ranges {
				spans = append(spans, byterange.Span{Off: i * tt.step, Len: 2})
				want = append(want, content[i*tt.step:][:2]...)
			}
			body, err := c.Parts(t.Context(), wholeBlob(), tt.size, spans)
			if err == nil {
				got, err = io.ReadAll(body)
				_ = body.Close()
			}
			if !errors.Is(err, tt.want) || !bytes.HasPrefix(want, got) || err == nil && len(got) < len(want) {
				t.Errorf("%q, %v; want %q, %v", got, err, want, tt.want)
			}
			if n := reg.Sent(origintest.Blobs).Gets; n != tt.gets {
				t.Errorf("%d requests, want %d", n, tt.gets)
			}
			if sends := c.SendsParts(wholeBlob().Ref); sends == errors.Is(tt.want, ErrNoParts) {
				t.Errorf("SendsParts is %v", sends)
			}
		})
	}
}

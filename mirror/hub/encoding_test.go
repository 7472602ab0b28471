package hub

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/gateway"
)

func TestCompressedFileIsLeftToTheHub(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	for encoding, shared := range map[string]bool{"": true, "identity": true, "gzip": false} {
		h := http.Header{"Etag": {strings.Repeat("a", 40)}, "Content-Encoding": {encoding}}
		if e := entryOf("f", &http.Response{StatusCode: http.StatusOK, ContentLength: 9, Header: h, Request: r}); e.valid() != shared {
			t.Errorf("%q: %+v", encoding, e)
		}
	}
	// A list has told the size, and the hub then sends other bytes.
	changed := &gateway.Error{Code: gateway.Changed, Status: http.StatusConflict, Err: errors.New("changed")}
	if err := new(Hub).explain(r, route{}, changed); !errors.Is(err, errForward) {
		t.Error(err)
	}
}

package page

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// node notes the requests that it gets, and responds with err or 204.
type node struct {
	got []*http.Request
	err error
}

func (n *node) RoundTrip(r *http.Request) (*http.Response, error) {
	n.got = append(n.got, r)
	if n.err != nil {
		return nil, n.err
	}
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
}

func ask(h http.Handler, method, url string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, url, nil), httptest.NewRecorder()
	r.Header.Set("Origin", "http://"+r.Host)
	r.Header.Set("Content-Type", "application/json")
	h.ServeHTTP(w, r)
	return w
}

// follow returns the URL to which the link of a relay leads.
func follow(t *testing.T, l *Relay) string {
	t.Helper()
	w := ask(l, "GET", l.Link("7"))
	if w.Code != http.StatusSeeOther {
		t.Fatalf("the link: %d", w.Code)
	}
	return w.Header().Get("Location")
}

func TestRelayServesOnlyWhoOpenedItsLink(t *testing.T) {
	n := new(node)
	l := NewRelay(n)
	page := follow(t, l)
	for name, url := range map[string]string{
		"the link again":          l.Link("7"),
		"the address":             "http://127.0.0.1:7/",
		"localhost":               "http://localhost:7/",
		"the page of another run": follow(t, NewRelay(n)),
	} {
		for _, path := range []string{"", "v1/cache"} {
			if w := ask(l, "GET", url+path); w.Code != http.StatusForbidden || len(n.got) > 0 {
				t.Errorf("%s: %d, and %d requests to the node", name, w.Code, len(n.got))
			}
		}
	}
	if w := ask(l, "GET", page); !strings.Contains(w.Body.String(), "<title>meshd") {
		t.Errorf("the page: %d %s", w.Code, w.Body)
	}
	if w := ask(l, "DELETE", page+"v1/cache?image=a"); w.Code != http.StatusNoContent || len(n.got) != 1 {
		t.Fatalf("a change: %d %s", w.Code, w.Body)
	}
	got := n.got[0]
	if got.Method != "DELETE" || got.URL.RequestURI() != "/v1/cache?image=a" || got.Header.Get("Content-Type") != "application/json" {
		t.Errorf("the node got %+v", got)
	}
	if u, _ := url.Parse(page); strings.Contains(fmt.Sprint(got.Header), u.Hostname()) {
		t.Errorf("the headers have the page's name: %v", got.Header)
	}
}

func TestRelaySaysWhyNodeDoesNotAnswer(t *testing.T) {
	l := NewRelay(&node{err: errors.New("it is another program")})
	w := ask(l, "GET", follow(t, l)+"v1/status")
	if w.Code != http.StatusBadGateway || !strings.Contains(w.Body.String(), "The node does not answer. (it is another program)") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

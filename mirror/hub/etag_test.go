package hub

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// A client may request a small file without any list of files, so that the node knows only its ETag.
func TestETagOfTheOpenHubIsANameInGit(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.Add(model, hubtest.Repository{})
	commit := s.Commit(model, "main", many(1))
	toMock := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, strings.TrimPrefix(s.URL, "http://"))
	}}
	defer toMock.CloseIdleConnections()
	for host, want := range map[string]bool{openHub: true, "cache.example": false} {
		files := &direct{base: s.URL}
		cfg := Config{URL: &url.URL{Scheme: "http", Host: host}, Transport: toMock}
		path := Prefix + "/" + strings.TrimPrefix(model, "models/") + "/resolve/" + commit + "/00.json"
		got := httptest.NewRecorder()
		h := New(cfg, newResolver(t, mirror.Config{}, documents{}), files)
		h.ServeHTTP(got, httptest.NewRequest(http.MethodGet, "http://127.0.0.1"+path, nil))
		if got.Code != http.StatusOK || len(files.asked) != 1 || files.asked[0].Proven != want {
			t.Errorf("%s: status %d, files %+v", host, got.Code, files.asked)
		}
	}
}

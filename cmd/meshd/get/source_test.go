package get

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

func TestHeaderThatTheGatewayDropsReachesTheServer(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.RequestURI, gateway.Prefix) {
			r.Header.Del("Accept")
		}
		fmt.Fprint(w, "file as ", r.Header.Get("Accept"))
	}))
	defer s.Close()
	client := file.New(file.Config{})
	defer client.Close()
	j, _ := newJob(t)
	j.Sources = []Source{Gateway{Addr: s.Listener.Addr().String(), HTTP: s.Client()}, Direct{client}}
	j.File = File{URL: s.URL + "/f", Header: http.Header{"Accept": {"text/csv"}}}
	must(t, j.Run(t.Context()))
	if got, _ := os.ReadFile(j.Target); string(got) != "file as text/csv" {
		t.Errorf("got %q", got)
	}
}

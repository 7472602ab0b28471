package mirroraddr

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

func TestOnlyTheHolderOfTheDefaultAddressHasAPrivilegedOne(t *testing.T) {
	for addr, want := range map[string]string{
		Plain: Privileged, "localhost:65001": Privileged, ":65001": Privileged, "0.0.0.0:65001": Privileged, "[::]:65001": Privileged,
		"127.0.0.2:65001": "", "[::1]:65001": "", "172.18.0.1:65001": "", "127.0.0.1:7000": "", "127.0.0.1:0": "", Privileged: "", "": "",
	} {
		if got := PrivilegedFor(addr); got != want {
			t.Errorf("%q: got %q, want %q", addr, got, want)
		}
	}
}

func TestClientsGetThePlainAddressOnlyFromAKnownNodeWithoutPrivileges(t *testing.T) {
	for name, row := range map[string]struct {
		responding []string
		known      bool
		want       string
	}{
		"a stopped node":                {want: Privileged},
		"a node with both ports":        {responding: []string{Plain, Privileged}, known: true, want: Privileged},
		"a node without privileges":     {responding: []string{Plain}, known: true, want: Plain},
		"another user's imitation":      {responding: []string{Plain}, want: Privileged},
		"another program of this user":  {known: true, want: Privileged},
		"a node with only the low port": {responding: []string{Privileged}, want: Privileged},
	} {
		responds := func(addr string) bool { return slices.Contains(row.responding, addr) }
		if got := find(responds, func() bool { return row.known }); got != row.want {
			t.Errorf("%s: got %s, want %s", name, got, row.want)
		}
	}
}

func TestAskTellsMeshdFromOtherServers(t *testing.T) {
	for header, isMeshd := range map[string]bool{ProcessHeader: true, "Docker-Distribution-Api-Version": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(header, "x") }))
		if err := Ask(t.Context(), server.Listener.Addr().String()); (err == nil) != isMeshd {
			t.Errorf("with %s: %v", header, err)
		}
		server.Close()
	}
}

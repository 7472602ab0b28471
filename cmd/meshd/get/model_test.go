package get

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/seed/preheat"
)

// TestGetModel: a model arrives with its directories, once, and only if the hub allows it.
func TestGetModel(t *testing.T) {
	h, err := hubtest.New()
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	files := map[string][]byte{"config.json": []byte("{}"), "a/weights.bin": sample(1, 1<<20), "b.bin": sample(2, 3000)}
	h.Add("models/Org/Model", hubtest.Repository{Private: true, Tokens: []string{"good"}})
	h.Commit("models/Org/Model", "v1", files)
	client := file.New(file.Config{})
	defer client.Close()
	dir := t.TempDir()
	run := func(name, token string, include ...string) error {
		m := &Model{
			Name: name, Token: token, Files: preheat.Patterns{Include: include}, Target: dir, Node: "127.0.0.1:1", Client: client, hub: h.URL,
			Progress: func(name string) Progress { return NewProgress(io.Discard, false, name) }, Note: func(string) {},
		}
		return m.Run(t.Context())
	}
	for _, tc := range []struct {
		name, token string
		code        int
	}{{"Org/Model@v1", "", ExitDenied}, {"Org/Model@v1", "bad", ExitNotFound}, {"Org/Model@v2", "good", ExitNotFound}, {"a/b/c", "", 2}} {
		var e *Error
		if err := run(tc.name, tc.token); !errors.As(err, &e) || e.Code != tc.code {
			t.Errorf("%s with token %q: %v", tc.name, tc.token, err)
		}
	}
	if err := run("Org/Model@v1", "good", "*.json"); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "b.bin")); err == nil {
		t.Error("a file that was not asked for is there")
	}
	for range 2 {
		if err := run("Org/Model@v1", "good"); err != nil {
			t.Fatal(err)
		}
		for name, want := range files {
			if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: %d bytes, %v", name, len(got), err)
			}
			if sent := h.Sent(want); sent != int64(len(want)) {
				t.Errorf("%s: the hub sent %d of %d bytes", name, sent, len(want))
			}
		}
	}
}

func TestSmallFileIsVerified(t *testing.T) {
	pack := func(s string) string {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, _ = io.WriteString(w, s)
		must(t, w.Close())
		return b.String()
	}
	f, at := hub.Listed{Size: 2, Git: hub.GitName([]byte("{}"))}, filepath.Join(t.TempDir(), "f")
	for sent, right := range map[string]bool{"{}": true, pack("{}"): true, "[]": false, pack("{}x"): false} {
		must(t, os.WriteFile(at, []byte(sent), 0o644))
		if err := verifySmall(t.Context(), f, at); (err == nil) != right || isAt(t.Context(), f, at) != right {
			t.Errorf("%q: %v", sent, err)
		}
	}
}

package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyNewDockerAsksTheMirrorForReferrers(t *testing.T) {
	const without, with = `capabilities = ["pull", "resolve"]`, `capabilities = ["pull", "resolve", "referrers"]`
	for version, want := range map[string]string{
		"Docker version 20.10.24+dfsg1, build 5d6db84": without,
		"Docker version 29.1.5, build 3b01d64":         without,
		"Docker version 29.2.0, build 9c62384":         with,
		"Docker version 30.0.0-rc.1, build 0000000":    with,
		"something else": without,
	} {
		bin := t.TempDir()
		if err := os.WriteFile(filepath.Join(bin, "dockerd"), []byte("#!/bin/sh\necho '"+version+"'\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		t.Setenv("PATH", bin)
		h := host{root: t.TempDir(), addr: "127.0.0.1:65001", referrers: dockerKnowsReferrers(t.Context())}
		got, err := hostsPart(h, h.path("hosts.toml")).add(nil)
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("%s: got %v and\n%s\nwant %s", version, err, got, want)
		}
	}
}

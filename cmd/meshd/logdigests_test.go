package main

import (
	"fmt"
	"strings"
	"testing"

	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"
	"go.uber.org/zap"

	"github.com/meshd-project/meshd/exchange/store"
)

func TestLogNamesBlobsByTheirDigests(t *testing.T) {
	for _, d := range []digest.Digest{digest.FromString("layer"), digest.SHA512.FromString("layer")} {
		name, err := store.Scoped("r.example", d)
		if err != nil {
			t.Fatal(err)
		}
		for _, format := range []logging.LogFormat{logging.JSONOutput, logging.PlaintextOutput} {
			var out strings.Builder
			zap.New(newLogCore(format, &out)).Sugar().Warnw("blob given up", "blob", name, "err", fmt.Errorf("open %s: no room", name))
			if strings.Count(out.String(), d.String()) != 2 {
				t.Errorf("want %s twice in %s", d, &out)
			}
		}
	}
}

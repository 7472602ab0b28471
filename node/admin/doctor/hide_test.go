package doctor

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/seed/storage"
)

func TestChecksWithoutImagesQuoteNoNameOrDigest(t *testing.T) {
	d := digest.FromString("layer").Encoded()
	refused := errors.New("GET http://cache.test:5000/v2/team/secret/blobs/sha256:" + d + ": 401 (no access to team/secret)")
	for want, checks := range map[string][]Check{
		"http://cache.test:5000": {mirrorCheck(origin.HostMirror{URL: "http://cache.test:5000", Err: refused})},
		"input/output error":     diskChecks(disk{free: 1 << 40, fits: true}, &exchange.Shortage{Why: "write blobs/" + d + ": input/output error"}),
		"access denied":          bucketChecks(storage.State{Write: storage.Health{Problem: "forbidden", Detail: "put " + d + ": access denied"}}),
	} {
		i := slices.IndexFunc(checks, func(c Check) bool { return strings.Contains(c.Found, d) })
		if i < 0 {
			t.Fatalf("no check quotes the error: %v", checks)
		}
		c := checks[i].WithoutImages()
		if text := c.Found + c.Do; strings.Contains(text, d) || strings.Contains(text, "secret") || !strings.Contains(c.Found, want) {
			t.Errorf("%+v, want only %q", c, want)
		}
	}
}

package tags

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/names"
)

// Earlier releases read at most maxMessage bytes of a reply.
func TestLargestReplyFits(t *testing.T) {
	long := time.Unix(0, 0)
	for _, target := range []names.Target{{Digest: digest.SHA512.FromString("image")}, {Digest: image, Commit: commit}} {
		rep := names.Report{Meaning: names.Means(target, long, true), Vouched: true, Pinned: true, Private: true}
		rep.LostAt = long
		rep.Earlier = slices.Repeat([]names.Report{rep}, names.MaxEarlier)
		rep.Opened, rep.Refusals = long, names.Refusals{Refused: long, Gated: long, Closed: long, Unchecked: long}
		if data, _ := json.Marshal(reply{Digest: target.Digest, Age: pinAge.Milliseconds(), Report: encodeReport(rep), Took: askTimeout}); len(data) >= maxMessage {
			t.Errorf("%d bytes", len(data))
		}
	}
}

// Release ce86a270 did not save which version its clients were given, nor which refusals are local.
func TestFileWithoutVersionsOpensOnTheSafeSide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hex := func(h names.Hash) string { return fmt.Sprintf("%x", h[:]) }
		other := names.TagName(app, "deleted")
		r, _ := restore(t, strings.NewReplacer(
			"NAME", `"registry":"h.example","repository":"team/app","tag":"v1"`, "IS", `"digest":"`+image.String()+`"`, "AT", `"1999-12-31T23:59:00Z"`,
			"KEY", hex(name.Key()), "VERSION", hex(names.Target{Digest: image}.Version()), "OTHER", hex(other.Key()),
		).Replace(`{NAME,IS,"at":AT,"key":"KEY","record":{"name":{NAME},IS,"version":"VERSION","at":AT,"public":AT}}
{"tag":"","at":AT,"refusal":"OTHER"}
`))
		s := r.Saved()
		if len(s.Records) != 1 || s.Records[0].Digest != image || !s.Records[0].Given.Equal(s.Records[0].At) {
			t.Errorf("records: %+v", s.Records)
		}
		if !slices.Equal(s.Readable, []names.Hash{names.RepositoryKey(app)}) || r.SharedReport(other).Refused.IsZero() {
			t.Errorf("the refusals no longer count for other hosts: %+v", s)
		}
	})
}

func TestOneWitnessHearsOfAllNamesInARepository(t *testing.T) {
	var nodes []peer.ID
	for i := range 20 {
		nodes = append(nodes, peer.ID(fmt.Sprint("node", i)))
	}
	common := slices.Clone(nodes)
	for i := range 50 {
		witnesses := first(askedNodes, names.TagName(app, fmt.Sprint("v", i)), nodes)
		common = slices.DeleteFunc(common, func(id peer.ID) bool { return !slices.Contains(witnesses, id) })
	}
	if len(common) != 1 {
		t.Errorf("%d nodes are witnesses of all tags", len(common))
	}
}

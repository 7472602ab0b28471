package api

import (
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/tags"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

func TestRegistriesWithOneResultShareARow(t *testing.T) {
	tagAt := func(registry string) names.Name {
		return names.TagName(oci.Ref{Registry: registry, Repository: "app"}, "v1")
	}
	both := []peer.ID{"1", "2"}
	rows := coverageChecks([]tags.Coverage{
		{Finding: tags.NotAllowed, Tag: tagAt("a.example"), Nodes: both},
		{Finding: tags.Known, Tag: tagAt("b.example"), Nodes: both[:1]},
		{Finding: tags.NotAllowed, Tag: tagAt("c.example"), Nodes: both},
		{Finding: tags.NoReply, Tag: tagAt("d.example"), Nodes: both[1:]},
		{Finding: tags.Missing, Tag: tagAt("e.example").For(hostmirrors.Containerd), Nodes: both[:1]},
		{Finding: tags.NoWitness},
	}, map[string]string{both[0].String(): "n1", both[1].String(): "n2"})
	want := []doctor.Check{
		{Level: doctor.Warn, Found: "not allowed on the trusted nodes n1 and n2", Do: "on n1 and n2, run: sudo meshd setup registry a.example c.example"},
		{Level: doctor.OK, Found: "that this host has pulled from b.example"},
		{Level: doctor.Skipped, Found: "d.example: no reply from the trusted node n2"},
		{Level: doctor.Warn, Found: "is not known to the trusted node n1", Do: "(docs/registries.md#existing-mirrors)"},
	}
	if len(rows) != len(want) {
		t.Fatalf("got %+v", rows)
	}
	for i, row := range rows {
		if row.Level != want[i].Level || !strings.HasSuffix(row.Found, want[i].Found) || !strings.HasSuffix(row.Do, want[i].Do) {
			t.Errorf("got %+v, want one that ends like %+v", row, want[i])
		}
	}
}

package access

import (
	"context"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
)

func TestAddGrantMerges(t *testing.T) {
	a := New(usual, nil)
	c := Caller{Ref: oci.Ref{Registry: "h.example", Repository: "a"}}
	now := time.Now()
	get := func() Grant { g, _ := a.known.Get(a.grantKey(c, layer)); return g }
	a.addGrant(c, layer, Grant{At: now, Size: 10, confirmed: true})
	a.addGrant(c, layer, Grant{At: now.Add(-time.Hour), Size: 99})
	if g := get(); g.At != now || g.Size != 10 {
		t.Fatalf("an older claim won: %+v", g)
	}
	a.addGrant(c, layer, Grant{At: now.Add(time.Hour), Size: 99})
	if g := get(); g.At != now.Add(time.Hour) || g.Size != 10 || !g.confirmed {
		t.Fatalf("a claim replaced a confirmed size: %+v", g)
	}
	a.addGrant(c, layer, Grant{At: now.Add(2 * time.Hour), Size: -1})
	if g := get(); g.Size != 10 {
		t.Fatalf("a size was forgotten: %+v", g)
	}
	a.addGrant(c, layer, Grant{At: now, Size: 11, confirmed: true})
	if g := get(); g.At != now.Add(2*time.Hour) {
		t.Fatalf("an older grant won: %+v", g)
	}
}

// BenchmarkFreshGrant looks up a grant in a full cache.
func BenchmarkFreshGrant(b *testing.B) {
	a := New(usual, nil)
	c := Caller{Ref: oci.Ref{Registry: "harbor.example", Repository: "team/app"}, Auth: "Bearer " + string(make([]byte, 2000))}
	for i := range usual.MaxGrants {
		a.known.Add(salted.Hash{byte(i), byte(i >> 8), byte(i >> 16)}, Grant{})
	}
	a.addGrant(c, layer, Grant{At: time.Now().Add(time.Hour)})
	b.ReportAllocs()
	for b.Loop() {
		if _, err := a.allow(context.Background(), c, layer, nil, nil); err != nil {
			b.Fatal(err)
		}
	}
}

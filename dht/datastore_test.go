package dht

import (
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	dsq "github.com/ipfs/go-datastore/query"
	dssync "github.com/ipfs/go-datastore/sync"
	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
)

// openKadOn starts a kad-dht with the options of a node, but on another datastore.
func openKadOn(t *testing.T, h host.Host, store ds.Batching) *kad.IpfsDHT {
	t.Helper()
	d := &DHT{cfg: Config{}.withDefaults(), host: h}
	k, err := d.openKad(store, 2*smallBucket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { k.Close() })
	return k
}

func entriesOf(t *testing.T, store ds.Read, prefix string) []dsq.Entry {
	t.Helper()
	results, err := store.Query(t.Context(), dsq.Query{Prefix: prefix})
	if err != nil {
		t.Fatal(err)
	}
	entries, err := results.Rest()
	if err != nil {
		t.Fatal(err)
	}
	return entries
}

// If this test fails after an upgrade of kad-dht, adapt datastore.Query to the new layout.
func TestDatastoreHasKadsLayout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock stands still, so both records have one date
		hosts := simHosts(t, 2)
		provider, r := hosts[1].ID(), zoneRecord("a", digest.FromString("layer"))

		kads := ds.NewMapDatastore()
		k := openKadOn(t, hosts[0], kads)
		if err := k.ProviderStore().AddProvider(t.Context(), r.key("a"), peer.AddrInfo{ID: provider}); err != nil {
			t.Fatal(err)
		}
		if err := k.ProviderStore().Close(); err != nil { // it writes the record now
			t.Fatal(err)
		}
		want := entriesOf(t, kads, "")
		if len(want) != 1 {
			t.Fatalf("kad-dht has written %v, want one entry", want)
		}

		ours := datastore{ds.NewNullDatastore(), newLeases(Config{}.withDefaults()), func(peer.ID) bool { return true }}
		ours.leases.apply(provider, update{kind: change, zone: "a", add: []position{r.at}})
		got := entriesOf(t, ours, ds.RawKey(want[0].Key).Parent().String())
		if !reflect.DeepEqual(got, want) {
			t.Errorf("our datastore has %+v, but kad-dht writes %+v", got, want)
		}
	})
}

// kad-dht has to ask the datastore each time, and in a way that datastore.Query understands.
func TestKadNamesTheLeasedProviders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts := simHosts(t, 3)
		d := startNodes(t, hosts[:1], inZones(1))[0]
		k, _ := d.table.current()
		a, b, r := hosts[1].ID(), hosts[2].ID(), zoneRecord("a", digest.FromString("layer"))
		add := update{kind: change, zone: "a", add: []position{r.at}}
		remove := update{kind: change, zone: "a", remove: []position{r.at}}
		for _, step := range []struct {
			name   string
			from   peer.ID
			update update
			want   []peer.ID
		}{
			{"a provider comes", a, add, []peer.ID{a}},
			{"a second one comes", b, add, []peer.ID{a, b}},
			{"the first one withdraws", a, remove, []peer.ID{b}},
			{"the second one withdraws", b, remove, nil},
		} {
			d.leases.apply(step.from, step.update)
			found, err := k.ProviderStore().GetProviders(t.Context(), r.key("a"))
			got := peer.AddrInfosToIDs(found)
			slices.Sort(got)
			slices.Sort(step.want)
			if err != nil || !slices.Equal(got, step.want) {
				t.Errorf("%s: got %v and %v, want %v", step.name, got, err, step.want)
			}
		}
	})
}

// By default kad-dht saves a routing table of ten peers or more, at the latest when it closes.
func TestKadSavesNoRoutingTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const peers = 10
		hosts := simHosts(t, 1+peers)
		store := dssync.MutexWrap(ds.NewMapDatastore())
		k := openKadOn(t, hosts[0], store)
		for _, h := range hosts[1:] {
			openKadOn(t, h, ds.NewNullDatastore())
			if err := h.Connect(t.Context(), *host.InfoFromHost(hosts[0])); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		if got := k.RoutingTable().Size(); got != peers {
			t.Fatalf("the routing table has %d peers, want %d", got, peers)
		}
		if err := k.Close(); err != nil {
			t.Fatal(err)
		}
		for _, e := range entriesOf(t, store, "") {
			t.Errorf("kad-dht has stored %s", e.Key)
		}
	})
}

package fleet

import (
	"reflect"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestOnlyClearAnswersNameAHolder(t *testing.T) {
	says := func(id string, s *Share) Host { return Host{PeerID: id, Answer: Answer{Image: s}} }
	got := map[digest.Digest][]string{}
	untold := addHolders(got, []digest.Digest{"a", "b"}, []Host{
		says("new", &Share{Blobs: 1, Which: []bool{false, true}}),
		says("old with all", &Share{Blobs: 2}),
		says("old with none", &Share{}),
		says("old with some", &Share{Blobs: 1}),
		says("short list", &Share{Blobs: 1, Which: []bool{true}}),
		says("silent", nil),
	})
	want := map[digest.Digest][]string{"a": {"old with all"}, "b": {"new", "old with all"}}
	if !reflect.DeepEqual(got, want) || untold != 3 {
		t.Errorf("holders %v and %d untold, want %v and 3", got, untold, want)
	}
}

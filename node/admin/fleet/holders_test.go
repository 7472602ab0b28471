package fleet

import (
	"reflect"
	"testing"

	"github.com/meshd-project/meshd/internal/fetch"
)

func TestOnlyClearAnswersNameAHolder(t *testing.T) {
	says := func(id string, s *Share) Host { return Host{PeerID: id, Answer: Answer{Image: s}} }
	a, b, private := fetch.Copy{Name: "a"}, fetch.Copy{Name: "b"}, fetch.Copy{Name: "c", Private: true}
	got := map[fetch.Copy][]string{}
	untold := addHolders(got, []fetch.Copy{a, b, private}, []Host{
		says("some", &Share{Which: []bool{false, true, false}}),
		says("private copies", &Share{Which: []bool{true, true, true}, Private: []int{0, 2}}),
		says("short list", &Share{Which: []bool{true}}),
		says("silent", nil),
	})
	want := map[fetch.Copy][]string{b: {"some", "private copies"}, private: {"private copies"}}
	if !reflect.DeepEqual(got, want) || untold != 2 {
		t.Errorf("holders %v and %d untold, want %v and 2", got, untold, want)
	}
}

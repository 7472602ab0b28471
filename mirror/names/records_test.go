package names

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestIndexFollowsEvictionsAndPins(t *testing.T) {
	random, table := rand.New(rand.NewPCG(1, 2)), newRecords(4)
	someTag := func() Name {
		return TagName(oci.Ref{Registry: "r.example", Repository: fmt.Sprint("app", random.IntN(3))}, fmt.Sprint("v", random.IntN(4)))
	}
	for step := range 2000 {
		if n := someTag(); random.IntN(4) == 0 {
			table.pin(map[Name]Resolution{n: {}, someTag(): {}})
		} else {
			table.change(n, n.Key(), func(rec *Record) { rec.Resolution = NewResolution(Target{}, time.Now(), true) })
		}
		for _, rec := range table.all() {
			if !slices.ContainsFunc(table.in(rec.Name.Ref), func(found Record) bool { return found.Name == rec.Name }) {
				t.Fatalf("step %d: the index lacks %v", step, rec.Name)
			}
		}
		indexed := 0
		for _, names := range table.byRepository {
			indexed += len(names)
		}
		if want := table.tags.Len() + len(table.pinned); indexed != want {
			t.Fatalf("step %d: the index has %d names, want %d", step, indexed, want)
		}
	}
}

package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshd-project/meshd/mirror"
)

// However many tags a file has, a change writes about two lines: its own, and its share of writing
// the file whole. The file always reads as the current tags, also after it was deleted.
func TestLineFileWritesLittleForAChange(t *testing.T) {
	const count, rounds, each = 1000, 30, 100
	var tags []mirror.Tag
	next := func(n int) {
		for range n {
			tags = append(tags, tag(fmt.Sprintf("%06d", len(tags)), time.Unix(int64(len(tags)), 0)))
		}
	}
	next(count)
	current := func() []mirror.Tag { return slices.Clone(tags[len(tags)-count:]) }
	f := lineFile{path: filepath.Join(t.TempDir(), TagsFile), content: &tagLines{current: current}}
	f.rewrite()
	whole, rewrites := f.whole, 0
	for i := range rounds {
		if i == 3 {
			_ = os.Remove(f.path)
		}
		next(each) // and as many are forgotten
		if f.update(); f.appended == 0 {
			rewrites++
		}
		if info, err := os.Stat(f.path); err != nil || info.Size() > int64(2*whole) {
			t.Fatalf("round %d: %v, %v", i, info, err)
		}
		if got := readTags(f.path); !slices.Equal(got, current()) {
			t.Fatalf("round %d: read %d tags, which are not the current ones", i, len(got))
		}
	}
	if most := 2*rounds*each/count + 2; rewrites > most {
		t.Errorf("written whole %d times, want at most %d", rewrites, most)
	}
	if got := f.content.Changes(); len(got) > 0 {
		t.Errorf("changes without a change: %s", got)
	}
}

package node

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/tags"
	"github.com/meshd-project/meshd/node/config"
)

// However many tags a file has, a change writes about two lines: its own, and its share of writing
// the file whole. The file always reads as the current tags, also after it was deleted.
func TestJournalFileWritesLittleForAChange(t *testing.T) {
	const count, rounds, each = 1000, 30, 100
	var all []names.Record
	next := func(n int) {
		for range n {
			name := names.TagName(oci.Ref{Registry: "h.example", Repository: "app"}, fmt.Sprintf("%06d", len(all)))
			m := names.NewResolution(names.Target{Digest: digest.FromString(name.Tag)}, time.Unix(int64(len(all)), 0).UTC(), true)
			all = append(all, names.Record{Name: name, Key: name.Key(), Resolution: m})
		}
	}
	next(count)
	current := func() []names.Record { return slices.Clone(all[len(all)-count:]) }
	readTags := func(path string) []names.Record {
		text, _ := os.ReadFile(path)
		_, saved, _ := tags.ReadFile(bytes.NewReader(text), make([]byte, 32), nil)
		return saved.Records
	}
	file, _, _ := tags.ReadFile(strings.NewReader(""), make([]byte, 32), func() names.Saved { return names.Saved{Records: current()} })
	f := journalFile{path: filepath.Join(t.TempDir(), config.TagsFile), content: file}
	f.rewrite()
	whole, rewrites := f.whole, 0
	for i := range rounds {
		if i == 3 {
			_ = os.Remove(f.path)
		}
		next(each) // and as many are forgotten
		if f.update(true); f.appended == 0 {
			rewrites++
		}
		if info, err := os.Stat(f.path); err != nil || info.Size() > int64(2*whole) {
			t.Fatalf("round %d: %v, %v", i, info, err)
		}
		if got := readTags(f.path); !reflect.DeepEqual(got, current()) {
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

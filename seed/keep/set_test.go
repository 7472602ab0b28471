package keep

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/meshd-project/meshd/seed/preheat"
)

func wish(image string, version int64) Wish {
	return Wish{Image: "r.example/" + image, Scope: preheat.ScopeAll, Version: version}
}

func ended(image string, version int64) Wish {
	return Wish{Image: "r.example/" + image, Version: version, Ended: true}
}

// An old copy does not bring back an ended wish, and a new wish for the same image does.
func TestEndedWishStaysEnded(t *testing.T) {
	s := newSet()
	s.merge(message{Wishes: []Wish{wish("app:v7", 5), ended("app:v7", 6)}})
	for _, old := range []Wish{wish("app:v7", 5), wish("app:v7", 6)} {
		if s.merge(message{Wishes: []Wish{old}}) || len(s.live()) > 0 {
			t.Errorf("%+v brought it back", old)
		}
	}
	if !s.merge(message{Wishes: []Wish{wish("app:v7", 7)}}) || len(s.live()) != 1 {
		t.Error("a new wish does not count")
	}
}

// Nodes that hear of the same wishes in any order, and several times, have the same set.
func TestSetsConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []Wish
		for range rapid.IntRange(0, 30).Draw(t, "wishes") {
			w := wish(fmt.Sprint("app:", rapid.IntRange(0, 5).Draw(t, "tag")), rapid.Int64Range(1, 4).Draw(t, "version"))
			w.Ended, w.Unpack = rapid.Bool().Draw(t, "ended"), rapid.Bool().Draw(t, "unpack")
			w.Scope = rapid.SampledFrom([]preheat.Scope{"", "all", "zone=a"}).Draw(t, "scope")
			all = append(all, w)
		}
		a, b := newSet(), newSet()
		a.merge(message{Wishes: all})
		for _, w := range rapid.Permutation(slices.Concat(all, all)).Draw(t, "order") {
			b.merge(message{Wishes: []Wish{w}})
		}
		if !reflect.DeepEqual(a, b) {
			t.Fatalf("%v\n%v", a, b)
		}
	})
}

// However many wishes members make at the same time, the newest count, on all nodes.
func TestSetIsBounded(t *testing.T) {
	s := newSet()
	for i := range int64(2 * maxWishes) {
		s.merge(message{Wishes: []Wish{wish(fmt.Sprint("a:", i), 1+i)}})
	}
	for i := range int64(2 * maxEnded) {
		s.merge(message{Wishes: []Wish{ended(fmt.Sprint("b:", i), 1000+i)}})
	}
	if _, ok := s.wishes[wish(fmt.Sprint("a:", 2*maxWishes-1), 0).key()]; !ok || len(s.wishes) != maxWishes+maxEnded {
		t.Errorf("%d wishes, the newest is there: %v", len(s.wishes), ok)
	}
	data, err := json.Marshal(s.message())
	if err != nil || len(data) > maxMessage/2 {
		t.Errorf("%d bytes: %v", len(data), err)
	}
}

// Peers can name images and nothing else.
func TestInvalidWishesAreLeftOut(t *testing.T) {
	for name, w := range map[string]Wish{
		"URL":            {Image: "https://r.example/app:v7", Version: 1, Scope: "all"},
		"short name":     {Image: "app:v7", Version: 1, Scope: "all"},
		"no tag":         {Image: "r.example/app", Version: 1, Scope: "all"},
		"unpacked model": {Image: "hf://owner/model@main", Version: 1, Scope: "all", Unpack: true},
		"this node only": {Image: "r.example/app:v7", Version: 1, Scope: preheat.ScopeHere},
		"unknown scope":  {Image: "r.example/app:v7", Version: 1, Scope: "moon"},
		"platform":       {Image: "r.example/app:v7", Version: 1, Scope: "all", Platforms: []string{"amd64"}},
		"no version":     {Image: "r.example/app:v7", Scope: "all"},
		"no scope":       {Image: "r.example/app:v7", Version: 1},
		"last version":   {Image: "r.example/app:v7", Version: maxVersion + 1, Scope: "all"},
		"long name":      {Image: "r.example/" + strings.Repeat("a", 2000) + ":v7", Version: 1, Scope: "all"},
	} {
		if s := newSet(); s.merge(message{Wishes: []Wish{w}}) || len(s.wishes) > 0 {
			t.Errorf("%s: %+v was taken", name, w)
		}
	}
}

// A host returns with a wish that has ended so long ago that the others have dropped its end.
func TestEndedWishStaysEndedHoweverManyFollow(t *testing.T) {
	mesh, away := newSet(), newSet()
	mesh.merge(message{Wishes: []Wish{wish("base:1", 1), wish("app:old", 2)}})
	away.merge(mesh.message())
	mesh.add(ended("app:old", 3))
	for i := range int64(2 * maxEnded) {
		mesh.add(ended(fmt.Sprint("app:", i), 10+i))
		mesh.trim()
	}
	joined := newSet() // a new host, which hears of the old wish first
	joined.merge(away.message())
	if mesh.merge(away.message()) {
		t.Error("the host that was away has changed the set of the mesh")
	}
	for name, s := range map[string]*set{"away": &away, "joined": &joined} {
		if s.merge(mesh.message()); !reflect.DeepEqual(*s, mesh) {
			t.Errorf("%s has %v", name, s.live())
		}
	}
	if got := mesh.live(); len(got) != 1 || got[0].Image != "r.example/base:1" {
		t.Errorf("the mesh has %v", got)
	}
}

// Other nodes have ended many wishes with clocks that are ahead.
func TestNewWishIsAheadOfTheHorizon(t *testing.T) {
	s, future := newSet(), time.Now().Add(time.Hour).UnixMilli()
	for i := range int64(maxEnded + 1) {
		s.merge(message{Wishes: []Wish{ended(fmt.Sprint("app:", i), future+i)}})
	}
	if got := s.nextVersion("r.example/new:1"); got <= future+maxEnded {
		t.Errorf("version %d with the horizon %d", got, s.horizon)
	}
}

func TestFileOfEarlierReleaseOpensWhole(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kept")
	old := `{"wishes":[{"image":"r.example/a:1","scope":"all","unpack":true,"version":5},{"image":"r.example/b:1","version":6,"ended":true},` +
		`{"image":"r.example/c:1","platforms":["linux/arm64"],"scope":"zone=a","version":7}]}`
	if err := os.WriteFile(file, []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := New(Config{File: file}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := json.Marshal(k.message()); string(got) != old {
		t.Errorf("the set is %s", got)
	}
}

func FuzzMessage(f *testing.F) {
	f.Add([]byte(`{"wishes":[{"image":"r.example/app:v7","scope":"all","version":5}],"horizon":3}`))
	f.Add([]byte(`{"wishes":[{"image":"r.example/app@sha256:0","version":-5,"scope":"zone="}]}`))
	f.Add([]byte(`{"wishes":null}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		list, err := readMessage(bytes.NewReader(data))
		if err != nil {
			return
		}
		s := newSet()
		s.merge(list)
		for k, w := range s.wishes {
			if r, err := w.request(); err != nil || r.Image.String() != k.image {
				t.Fatalf("%q has %+v: %v", k.image, w, err)
			}
		}
	})
}

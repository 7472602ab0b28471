package hub

import (
	"fmt"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/names"
)

func TestPaths(t *testing.T) {
	commit := strings.Repeat("ab", 20)
	for _, tc := range []struct {
		name, path string
		want       route
	}{
		{"file", "/Org/Model.v1/resolve/main/a/b.bin", route{resolve, repository{models, "Org/Model.v1"}, "main", "a/b.bin"}},
		{"old name", "/gpt2/resolve/" + commit + "/x", route{resolve, repository{models, "gpt2"}, commit, "x"}},
		{"dataset", "/datasets/org/set/resolve/v1%2F2/x%20y", route{resolve, repository{datasets, "org/set"}, "v1/2", "x y"}},
		{"file called resolve", "/org/m/resolve/main/resolve/x", route{resolve, repository{models, "org/m"}, "main", "resolve/x"}},
		{"pull request", "/org/m/resolve/refs%2Fpr%2F1/x", route{resolve, repository{models, "org/m"}, "refs/pr/1", "x"}},
		{"slashes not escaped", "/org/m/resolve/refs/pr/1/x", route{resolve, repository{models, "org/m"}, "refs/pr/1", "x"}},
		{"info", "/api/models/org/m", route{info, repository{models, "org/m"}, "main", ""}},
		{"info of a revision", "/api/spaces/org/m/revision/v1", route{info, repository{spaces, "org/m"}, "v1", ""}},
		{"listing", "/api/datasets/org/m/tree/main", route{tree, repository{datasets, "org/m"}, "main", ""}},
		{"directory", "/api/models/gpt2/tree/refs%2Fconvert%2Fparquet/a/b", route{tree, repository{models, "gpt2"}, "refs/convert/parquet", "a/b"}},
		{"some files", "/api/models/org/m/paths-info/main", route{pathsInfo, repository{models, "org/m"}, "main", ""}},
		{"branches", "/api/models/gpt2/refs", route{refs, repository{models, "gpt2"}, "main", ""}},
		{"branches", "/api/models/org/m/refs", route{refs, repository{models, "org/m"}, "main", ""}},
		{"page", "/org/m", route{}},
		{"raw file", "/org/m/raw/main/x", route{}},
		{"no file", "/org/m/resolve/main", route{}},
		{"way up", "/org/m/resolve/main/../x", route{}},
		{"escaped way up", "/org/m/resolve/main/%2e%2e/x", route{}},
		{"control character", "/org/m/resolve/main/a%0ab", route{}},
		{"invalid name", "/o%2Frg/m/resolve/main/x", route{}},
		{"search", "/api/models", route{}},
		{"empty", "", route{}},
	} {
		if got := parsePath(tc.path); got != tc.want {
			t.Errorf("%s: %s is %+v, want %+v", tc.name, tc.path, got, tc.want)
		}
	}
}

// FuzzPath checks that a path that was understood means the same when it is written again.
func FuzzPath(f *testing.F) {
	f.Add("/org/m/resolve/main/a/b")
	f.Add("/datasets/org/m/resolve/refs%2Fpr%2F1/a%20b")
	f.Add("/api/models/gpt2/tree/main/x")
	f.Fuzz(func(t *testing.T, path string) {
		r := parsePath(path)
		if r.question != resolve {
			return
		}
		if again := parsePath(r.file(r.revision, r.path)); again != r {
			t.Errorf("%q is %+v, and written again %+v", path, r, again)
		}
	})
}

// FuzzAnswers checks that every file of an accepted answer about a revision can be found and listed.
func FuzzAnswers(f *testing.F) {
	commit := strings.Repeat("0", 40)
	f.Add([]byte(`{"sha":"` + commit + `","private":false,"gated":false,"siblings":[{"rfilename":"a/b","size":1,"blobId":"` + strings.Repeat("1", 40) + `"}]}`))
	f.Add([]byte(`{"sha":"` + commit + `","gated":"auto","siblings":[{"rfilename":"a"},{"rfilename":"a"}]}`))
	f.Add([]byte(`{"sha":"` + commit + `","siblings":[{"rfilename":"/a"}]}`))
	f.Add([]byte(`[{"type":"file","path":"a","size":1,"oid":"` + commit + `"},{"type":"directory","path":"b"}]`))
	f.Fuzz(func(t *testing.T, data []byte) {
		h := New(Config{URL: &url.URL{Scheme: "http", Host: "hub.test"}}, names.New(names.Config{MaxGrants: 16, MaxTags: 16}, nil), nil)
		rt := route{tree, repository{models, "org/m"}, commit, ""}
		h.learnRevision(rt, nil, data, time.Now())
		h.learnFiles(rt, url.Values{"recursive": {"true"}}, data, nil, "")
		s := h.memory.snapshot(rt.repository, commit)
		for _, e := range s.files {
			if _, ok := s.find(e.path); !ok || !e.valid() {
				t.Errorf("%+v is not found or invalid", e)
			}
		}
		if len(s.list("", true)) < len(s.files) {
			t.Error("files are missing in the list")
		}
	})
}

// FuzzManifest checks that an accepted manifest has the same files when it is written again.
func FuzzManifest(f *testing.F) {
	r := repository{models, "org/m"}
	names := func(file File) digest.Digest { return digest.FromString(fmt.Sprint(file)) }
	s := &snapshot{commit: strings.Repeat("0", 40), complete: true, files: []entry{
		{path: "a", size: 1, tag: strings.Repeat("1", 40), proven: true},
		{path: "c", size: 5, tag: strings.Repeat("4", 64), git: strings.Repeat("3", 40), pointer: 6, proven: true},
	}}
	data, err := s.manifest(r, names)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		s, _, err := parseManifest(data)
		if err != nil {
			return
		}
		again, err := s.manifest(r, names)
		if err != nil {
			t.Fatal(err)
		}
		if same, _, err := parseManifest(again); err != nil || !reflect.DeepEqual(same, s) {
			t.Errorf("%+v is read again as %+v, %v", s, same, err)
		}
	})
}

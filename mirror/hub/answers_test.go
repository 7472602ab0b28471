package hub

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/names"
)

// many returns n small files, 00.json and so on, and a large one in a directory.
func many(n int) map[string][]byte {
	files := map[string][]byte{"weights/x.safetensors": large}
	for i := range n {
		files[fmt.Sprintf("%02d.json", i)] = fmt.Appendf(nil, "file %d", i)
	}
	return files
}

// list asks for all files as clients do, page by page, and returns their paths.
func (s *site) list(path string) (paths []string) {
	s.t.Helper()
	for path != "" {
		resp, body := s.do(http.MethodGet, path, "")
		var page []treeEntry
		if err := json.Unmarshal([]byte(body), &page); err != nil || strings.Contains(body, "xetHash") {
			s.t.Fatalf("%s: %d %s", path, resp.StatusCode, body)
		}
		for _, e := range page {
			paths = append(paths, e.Path)
		}
		link := resp.Header.Get("Link")
		if path = ""; link != "" {
			next, _, _ := strings.Cut(link, ">")
			path = strings.TrimPrefix(next, "<"+s.front.URL+Prefix)
		}
	}
	return paths
}

// TestAnswerNamesSomeFiles: the hub's answer about a revision names only some of its files, or none. All are
// listed and served, and only a file that the hub lacks is missing.
func TestAnswerNamesSomeFiles(t *testing.T) {
	for _, named := range []int{0, 20} {
		t.Run(fmt.Sprint(named), func(t *testing.T) {
			s := newSite(t, mirror.Config{})
			s.Siblings, s.PageSize = named, 10
			s.Add("models/org/m", hubtest.Repository{})
			commit := s.Commit("models/org/m", "main", many(25))
			s.do(http.MethodGet, "/api/models/org/m/revision/main", "")
			if resp, body := s.do(http.MethodGet, "/org/m/resolve/"+commit+"/24.json", ""); resp.StatusCode != 200 || body != "file 24" {
				t.Errorf("a file that the answer lacks: %d %s", resp.StatusCode, body)
			}
			if resp, _ := s.do(http.MethodHead, "/org/m/resolve/"+commit+"/25.json", ""); resp.StatusCode != 404 || resp.Header.Get("X-Error-Code") != "EntryNotFound" || resp.Header.Get("X-Repo-Commit") != commit {
				t.Errorf("a missing file: %d %v", resp.StatusCode, resp.Header)
			}
			at := "/api/models/org/m/tree/" + commit + "?recursive=true&expand=false"
			if got := s.list(at); len(got) != 27 {
				t.Errorf("listed: %v", got)
			}
			before := s.Requests()
			if got := s.list(at); len(got) != 27 {
				t.Errorf("listed again: %v", got)
			}
			if resp, _ := s.do(http.MethodHead, "/org/m/resolve/"+commit+"/26.json", ""); resp.StatusCode != 404 {
				t.Errorf("another missing file: %d", resp.StatusCode)
			}
			if after := s.Requests(); after["api"] != before["api"] || after["resolve"] != before["resolve"] {
				t.Error("the hub was asked for what its complete list says")
			}
		})
	}
}

// TestListOfDirectory: a directory is listed from the complete list as by the hub.
func TestListOfDirectory(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.Add("models/org/m", hubtest.Repository{})
	commit := s.Commit("models/org/m", "main", map[string][]byte{"a/b/c": small, "a/d": small, "e": large})
	s.do(http.MethodGet, "/api/models/org/m", "") // tells that the repository is public
	for _, known := range []bool{false, true} {
		for _, tc := range []struct{ query, want string }{
			{"", "a e"}, {"/a", "a/b a/d"}, {"/a/b?recursive=1", "a/b/c"}, {"?recursive=true", "a a/b a/b/c a/d e"},
		} {
			if got := strings.Join(s.list("/api/models/org/m/tree/"+commit+tc.query), " "); got != tc.want {
				t.Errorf("complete list known: %v, tree%s: %q, want %q", known, tc.query, got, tc.want)
			}
		}
	}
	for kind, body := range map[string]string{"application/json": `{"paths":["a/d","x","a/b"],"expand":true}`, "application/x-www-form-urlencoded": "paths=a%2Fd&paths=a%2Fb&expand=False"} {
		resp, answer := s.do(http.MethodPost, "/api/models/org/m/paths-info/"+commit, body, "Content-Type", kind)
		if resp.StatusCode != 200 || strings.Count(answer, `"path"`) != 2 {
			t.Errorf("paths-info, %s: %d %s", kind, resp.StatusCode, answer)
		}
	}
}

// TestFileDoesNotWaitForRevision: the hub takes for ever to say what a revision contains, and gives its files
// at once.
func TestFileDoesNotWaitForRevision(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.Slow = func(r *http.Request) {
		if strings.Contains(r.URL.Path, "/revision/") {
			<-t.Context().Done()
		}
	}
	s.Add("datasets/org/set", hubtest.Repository{})
	commit := s.Commit("datasets/org/set", "main", many(3))
	for _, name := range []string{"01.json", "weights/x.safetensors"} {
		resp, _ := s.do(http.MethodGet, "/datasets/org/set/resolve/main/"+name, "")
		if at := "/datasets/org/set/resolve/" + commit + "/" + name; resp.Header.Get("Location") != Prefix+at {
			t.Errorf("%s: %d to %s", name, resp.StatusCode, resp.Header.Get("Location"))
		} else if resp, _ := s.do(http.MethodGet, at, ""); resp.StatusCode != 200 {
			t.Errorf("%s: %d", name, resp.StatusCode)
		}
	}
}

// TestRedirectDescribesFile: some clients take ETag, size and commit from the answer for a branch, and follow
// no redirect.
func TestRedirectDescribesFile(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.Add("models/org/m", hubtest.Repository{})
	commit := s.Commit("models/org/m", "main", many(1))
	for name, data := range many(1) {
		resp, _ := s.do(http.MethodHead, "/org/m/resolve/main/"+name, "")
		tag := resp.Header.Get("X-Linked-Etag")
		if resp.StatusCode != 307 || len(tag) < 42 || tag != resp.Header.Get("ETag") || resp.Header.Get("X-Repo-Commit") != commit || resp.Header.Get("X-Linked-Size") != fmt.Sprint(len(data)) {
			t.Errorf("%s: %d %v", name, resp.StatusCode, resp.Header)
		}
	}
}

// TestSquashedHistory: a commit that was known a moment ago is gone.
func TestSquashedHistory(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.Add("models/org/m", hubtest.Repository{})
	old := s.Commit("models/org/m", "main", many(1))
	s.do(http.MethodGet, "/api/models/org/m/revision/main", "")
	s.do(http.MethodHead, "/org/m/resolve/main/00.json", "")
	squashed := s.Commit("models/org/m", "main", many(2))
	s.Drop("models/org/m", old)
	if _, body := s.do(http.MethodGet, "/api/models/org/m/revision/main", ""); !strings.Contains(body, squashed) {
		t.Errorf("the branch is %s", body)
	}
	if resp, _ := s.do(http.MethodHead, "/org/m/resolve/main/00.json", ""); resp.Header.Get("X-Repo-Commit") != squashed {
		t.Errorf("a file of the branch: %d at %s", resp.StatusCode, resp.Header.Get("X-Repo-Commit"))
	}
}

// TestTagTTL: within Config.TagTTL the hub is not asked again what a branch is, unless its commit
// is gone.
func TestTagTTL(t *testing.T) {
	s := newSite(t, mirror.Config{TagTTL: time.Hour})
	s.Add("models/org/m", hubtest.Repository{})
	old := s.Commit("models/org/m", "main", many(1))
	for range 3 {
		if _, body := s.do(http.MethodGet, "/api/models/org/m/revision/main", ""); !strings.Contains(body, old) {
			t.Errorf("the branch is %s", body)
		}
		if resp, _ := s.do(http.MethodHead, "/org/m/resolve/main/00.json", ""); resp.Header.Get("X-Repo-Commit") != old {
			t.Errorf("a file of the branch: %d at %s", resp.StatusCode, resp.Header.Get("X-Repo-Commit"))
		}
	}
	if asked := s.Requests(); asked["api"] != 1 || asked["resolve"] != 0 {
		t.Errorf("requests to the hub: %v", asked)
	}
	squashed := s.Commit("models/org/m", "main", many(2))
	s.Drop("models/org/m", old)
	if resp, _ := s.do(http.MethodGet, "/org/m/resolve/"+old+"/01.json", ""); resp.StatusCode != http.StatusNotFound {
		t.Errorf("a file of the commit that is gone: %d", resp.StatusCode)
	}
	if _, body := s.do(http.MethodGet, "/api/models/org/m/revision/main", ""); !strings.Contains(body, squashed) {
		t.Errorf("the branch is %s", body)
	}
}

// TestMovedBranchIsSaved: other nodes and the next run hear of the new commit, also if it has as many files.
func TestMovedBranchIsSaved(t *testing.T) {
	s := newSite(t, mirror.Config{})
	h := s.handler()
	s.Add("models/org/m", hubtest.Repository{})
	for _, text := range []string{"old", "new"} {
		commit := s.Commit("models/org/m", "main", map[string][]byte{"x": []byte(text)})
		tag, err := h.names.Answer(t.Context(), names.Question{Name: mainOfModel, Mode: names.Current})
		if err != nil {
			t.Fatal(err)
		}
		_, data, _ := s.docs.Get(oci.Ref{}, tag.Digest, false)
		if saved, _, err := parseManifest(data); err != nil || saved.commit != commit {
			t.Errorf("%s: the manifest is of %+v, want %s (%v)", text, saved, commit, err)
		}
	}
}

// TestNamesWithoutOwner: what is below an old name reaches the hub, though it looks like another name.
func TestNamesWithoutOwner(t *testing.T) {
	s := newSite(t, mirror.Config{})
	for _, id := range []string{"glue", "org/glue"} {
		s.Add("datasets/"+id, hubtest.Repository{})
		commit := s.Commit("datasets/"+id, "main", many(1))
		for _, path := range []string{"/api/datasets/" + id, "/api/datasets/" + id + "/parquet", "/api/datasets/" + id + "/refs", "/api/datasets/" + id + "/tree/main", "/datasets/" + id + "/resolve/" + commit + "/00.json"} {
			for _, slash := range []string{"", "/"} { // as with a slash at the end of HF_ENDPOINT
				if resp, body := s.do(http.MethodGet, slash+path, ""); resp.StatusCode != 200 {
					t.Errorf("%s: %d %s", slash+path, resp.StatusCode, body)
				}
			}
		}
	}
}

// TestHubIsAway: what is known serves on. For the rest clients get the hub's answer.
func TestHubIsAway(t *testing.T) {
	for _, status := range []int{429, 503} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			s := newSite(t, mirror.Config{StaleTTL: time.Hour})
			s.Add("models/org/m", hubtest.Repository{})
			commit := s.Commit("models/org/m", "main", many(30))
			s.do(http.MethodGet, "/api/models/org/m/revision/main", "")
			s.list("/api/models/org/m/tree/" + commit + "?recursive=true")
			s.SetStatus(status)
			for _, path := range []string{"/api/models/org/m/revision/main", "/api/models/org/m/refs"} {
				if resp, body := s.do(http.MethodGet, path, ""); resp.StatusCode != 200 || !strings.Contains(body, commit) {
					t.Errorf("%s: %d %s", path, resp.StatusCode, body)
				}
			}
			if got := s.list("/api/models/org/m/tree/main?recursive=true"); len(got) != 32 {
				t.Errorf("listed: %v", got)
			}
			if resp, _ := s.do(http.MethodHead, "/org/m/resolve/main/29.json", ""); resp.StatusCode != 307 || resp.Header.Get("X-Repo-Commit") != commit {
				t.Errorf("a file of the branch: %d", resp.StatusCode)
			}
			if resp, _ := s.do(http.MethodHead, "/org/m/resolve/"+commit+"/29.json", ""); resp.StatusCode != 200 {
				t.Errorf("a file of the commit: %d", resp.StatusCode)
			}
			if resp, _ := s.do(http.MethodHead, "/org/other/resolve/main/x", ""); resp.StatusCode != status {
				t.Errorf("an unknown repository: %d", resp.StatusCode)
			}
		})
	}
}

// llama.cpp asks for the branches, the list of files and one file, and for no revision by name.
// While the hub is away, it gets the same again, and a public model also after a restart.
func TestBranchesWhileHubIsAway(t *testing.T) {
	for _, row := range []struct {
		name, token string
		repository  hubtest.Repository
	}{
		{"public", "", hubtest.Repository{}},
		{"public, with a token", "reader", hubtest.Repository{}},
		{"gated", "reader", gated},
		{"private", "reader", hubtest.Repository{Private: true, Tokens: []string{"reader"}}},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := newModelSite(t, row.repository)
			s.Commit(model, "another", many(1))
			download := func(token string) {
				s.want(200, http.MethodGet, "/api/models/org/m/refs", token)
				s.want(200, http.MethodGet, "/api/models/org/m/tree/"+s.commit+"?recursive=true", token)
				s.wantFile(200, weights, token)
			}
			download(row.token)
			public := row.repository.Tokens == nil
			if public {
				s.waitUntilPublic()
				download("") // what the hub has told a token about a branch does not count for others
			}
			s.SetStatus(http.StatusServiceUnavailable)
			download(row.token)
			if !public {
				s.want(503, http.MethodGet, "/api/models/org/m/refs", "guest")
				return
			}
			old := s.handler()
			next := New(Config{URL: old.client.base, Transport: http.DefaultTransport}, newResolver(t, mirror.Config{}, s.docs), s.files)
			old.SaveLists()
			next.names.Restore(old.names.Saved())
			s.front = httptest.NewServer(next)
			defer s.front.Close()
			if _, body := s.do(http.MethodGet, "/api/models/org/m/refs", ""); !strings.Contains(body, `"refs/heads/main","targetCommit":"`+s.commit) {
				t.Errorf("branches after a restart: %s", body)
			}
			download("")
		})
	}
}

// TestMeshFails: a file that the mesh does not deliver comes from the hub itself.
func TestMeshFails(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.files.fails = errors.New("no room")
	s.Add("models/org/m", hubtest.Repository{})
	commit := s.Commit("models/org/m", "main", many(1))
	resp, _ := s.do(http.MethodGet, "/org/m/resolve/"+commit+"/00.json", "")
	at := resp.Header.Get("Location")
	if resp.StatusCode != 307 || !strings.HasPrefix(at, Prefix+"/api/resolve-cache/") {
		t.Fatalf("%d to %q", resp.StatusCode, at)
	}
	if resp, body := s.do(http.MethodGet, strings.TrimPrefix(at, Prefix), ""); body != "file 0" {
		t.Errorf("%d %q", resp.StatusCode, body)
	}
}

func TestClientGetsTheHubsRateLimit(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.Limit(0, time.Hour)
	for _, version := range []string{"0.31.0", "0.35.0", "0.36.0", "1.12.0"} {
		for _, request := range []string{
			"HEAD /org/m/resolve/main/x", "GET /org/m/resolve/main/x", "GET /api/models/org/m",
			"GET /api/models/org/m/tree/main", "GET /api/models/org/m/tree/main?cursor=a",
			"POST /api/models/org/m/paths-info/main", "GET /api/models/org/m/refs", "GET /api/whoami-v2",
		} {
			method, path, _ := strings.Cut(request, " ")
			want := http.StatusTooManyRequests
			if version == "0.36.0" && strings.Contains(path, "/resolve/") {
				want = http.StatusServiceUnavailable // it would give up after a 429
			}
			resp, _ := s.do(method, path, "", "User-Agent", "unknown/None; hf_hub/"+version)
			if resp.StatusCode != want || resp.Header.Get("RateLimit") == "" {
				t.Errorf("%s by %s: %d %v", request, version, resp.StatusCode, resp.Header)
			}
		}
	}
}

// TestClientsTryAgain: a failure that may pass has a status after which the client tries again.
func TestClientsTryAgain(t *testing.T) {
	s := newSite(t, mirror.Config{})
	const (
		v0 = "unknown/None; hf_hub/0.36.0; python/3.12.1"
		v1 = "unknown/None; hf_hub/1.32.0; python/3.12.1"
	)
	for _, tc := range []struct {
		agent, method, path string
		hub, want           int
	}{
		{v0, "HEAD", "/org/m/resolve/main/x", 429, 503},
		{v0, "HEAD", "/org/m/resolve/main/x", 502, 503},
		{v0, "GET", "/org/m/resolve/main/x", 503, 503},
		{v0, "GET", "/api/models/org/m/tree/main?cursor=a", 503, 429},
		{v1, "GET", "/org/m/resolve/main/x", 503, 429},
		{v1, "GET", "/org/m/resolve/main/x", 429, 429},
		{v1, "HEAD", "/org/m/resolve/main/x", 503, 503},
		{"hf_hub/0.34.4", "GET", "/org/m/resolve/main/x", 429, 429},
		{"curl/8.5", "GET", "/org/m/resolve/main/x", 503, 503},
		{"curl/8.5", "GET", "/api/whoami-v2", 503, 503},
	} {
		s.SetStatus(tc.hub)
		resp, _ := s.do(tc.method, tc.path, "", "User-Agent", tc.agent)
		keepsPause := tc.hub == http.StatusTooManyRequests || resp.Header.Get("Retry-After") == "1"
		if resp.StatusCode != tc.want || !keepsPause {
			t.Errorf("%s %s by %s: %d after the hub's %d, want %d", tc.method, tc.path, tc.agent, resp.StatusCode, tc.hub, tc.want)
		}
	}
}

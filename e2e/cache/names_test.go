package cache

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshd-project/meshd/e2e/harness"
)

var spaces = regexp.MustCompile(" {2,}")

// cacheRows returns the sorted rows of the table that `meshd cache ls` prints, with "|" between
// columns.
func cacheRows(t testing.TB, n *harness.Node) []string {
	t.Helper()
	out, err := n.Run(t, "cache", "ls")
	harness.Must(t, err)
	var rows []string
	for line := range strings.Lines(out) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "IMAGE ") && !strings.HasPrefix(line, "FILE ") {
			rows = append(rows, spaces.ReplaceAllString(line, "|"))
		}
	}
	slices.Sort(rows)
	return rows
}

func checkCache(t testing.TB, n *harness.Node, when string, want ...string) {
	t.Helper()
	got := cacheRows(t, n)
	ok := len(got) == len(want)
	for i := range want {
		ok = ok && regexp.MustCompile("^"+want[i]+"$").MatchString(got[i])
	}
	if !ok {
		t.Errorf("%s, %s lists\n%s\nwant\n%s", when, n.Name, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// `meshd cache ls` lists images and files by name, however they came to the node: pulled by tag or
// by digest, preheated for one platform, preheated by another node, pulled with a login, or
// downloaded from a URL. After a restart it still knows the names of images.
func TestCacheShowsNames(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t)
	n, r := m.Net, m.Registry
	auth := harness.StartTokenServer(t, n)
	files := harness.StartFileServer(t, n, 1*harness.MiB)
	m.Flags = []string{"--registry", harness.GuardedHost + "=" + r.StartSecond(t, n, auth.RegistryConfig()).URL(), "--files-allow", files.Addr}
	m.Start(t, harness.SeedIn("east"), harness.NodeIn("west"))
	a, b := m.Nodes[0], m.Nodes[1]
	r.PushIndex(t, "library/multi", 70, 100_000, "amd64", "arm64")
	if j := a.Preheat(t, "multi", "--platform", "linux/arm64", "--scope", "all"); j.State != "succeeded" {
		t.Fatalf("%+v", j)
	}
	byTag := m.Registry.PushImage(t, "library/hello", 72, 100_000, 200_000)
	byDigest := m.Registry.PushImage(t, "library/exact", 73, 100_000)
	byDigest.Tag = byDigest.Digest.String()
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	for _, img := range []*harness.Image{byTag, byDigest} {
		harness.Must(t, harness.HTTPPull(ctx, a.Mirror(), img))
	}
	private, login := harness.WithGuardedHost(r.PushImage(t, "team/app", 74, 100_000)), &authn.Basic{Username: harness.User, Password: harness.Password}
	harness.Must(t, harness.LibraryPull(a.Mirror(), private, login))
	manifest, err := harness.LibraryImage(a.Mirror(), private, login)
	harness.Must(t, err)
	_, err = manifest.RawConfigFile()
	harness.Must(t, err)
	harness.Must(t, a.GetFile(t, files, "/etag/a?signature=secret"))
	short := func(h v1.Hash) string { return "sha256:" + h.Hex[:12] }
	size := `\|[0-9.]+ KiB\|`
	public := []string{
		"docker.io/library/exact@" + short(byDigest.Digest) + `\|linux/amd64` + size + `3\|0\|digest`,
		`docker.io/library/hello:latest\|linux/amd64` + size + `4\|0\|pull`,
	}
	file, unnamed := regexp.QuoteMeta(files.URL("/etag/a"))+`\|1.0 MiB\|1.0 MiB`, `file [0-9a-f]{12}\|1.0 MiB\|1.0 MiB`
	guarded := `guarded.test/team/app:latest\|linux/amd64` + size + `3\|0\|pull`
	preheat := `docker.io/library/multi:latest\|linux/arm64` + size + `4\|0\|preheat`
	checkCache(t, a, "at first", public[0], public[1], preheat, guarded, file)
	checkCache(t, b, "at first", `docker.io/library/multi:latest\|linux/arm64`+size+`4\|0\|pull`)
	var open struct {
		Images []struct{ Image string }
		Rest   struct{ Blobs int } `json:"unnamed"`
	}
	harness.Must(t, harness.GetJSON("http://"+a.Admin()+"/v1/cache", &open))
	if text := fmt.Sprint(open); strings.Contains(text, "team/app") || open.Rest.Blobs != 3 {
		t.Errorf("without a token the node lists %s", text)
	}
	harness.Must(t, a.Terminate(t, 20*time.Second))
	a.Start(t)
	checkCache(t, a, "after a restart", public[0], public[1], preheat, unnamed, guarded)
	out, err := a.Run(t, "cache", "rm", "hello")
	harness.Must(t, err)
	if !strings.Contains(out, "removed docker.io/library/hello:latest: 4 blobs") {
		t.Errorf("meshd cache rm prints %s", out)
	}
	checkCache(t, a, "without hello", public[0], preheat, unnamed, guarded)
	if _, err := a.Run(t, "cache", "rm", "hello"); err == nil || !strings.Contains(err.Error(), "is not here") {
		t.Errorf("removed again: %v", err)
	}
}

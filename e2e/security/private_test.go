package security

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Three users pull images of five repositories, 200 times in all. The node requests only
// one token for each user and repository, and one without a login for each repository.
func TestTokensAreCached(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	users := map[string]string{"alice": "pass-a", "bob": "pass-b", "carol": "pass-c"}
	var repos []string
	for i := range 5 {
		repos = append(repos, fmt.Sprint("team/app", i))
	}
	m, auth := harness.NewGuardedMesh(t, users, repos, harness.SeedIn("east"))
	var images []*harness.Image
	for i, repo := range repos {
		images = append(images, harness.WithGuardedHost(m.Registry.PushImage(t, repo, int64(10+i), 30_000, 20_000, 10_000)))
	}
	type work struct {
		img  *harness.Image
		user string
	}
	jobs := make(chan work)
	go func() {
		defer close(jobs)
		names := []string{"alice", "bob", "carol"}
		for i := range 200 {
			jobs <- work{images[i%len(images)], names[i/len(images)%len(names)]}
		}
	}()
	start := time.Now()
	var pullers []func() error
	for range 32 {
		pullers = append(pullers, func() error {
			for j := range jobs {
				if err := harness.LibraryPull(m.Nodes[0].Mirror(), j.img, authn.FromConfig(authn.AuthConfig{Username: j.user, Password: users[j.user]})); err != nil {
					return fmt.Errorf("%s as %s: %w", j.img.Repo, j.user, err)
				}
			}
			return nil
		})
	}
	harness.Concurrently(t, pullers...)
	took := time.Since(start)
	each, all := auth.Requests()
	t.Logf("200 pulls of 5 repositories by 3 users in %v: %d token requests", took.Round(time.Millisecond), all)
	want := map[string]int{}
	for _, repo := range repos {
		for _, u := range []string{"alice", "bob", "carol", ""} {
			want[strings.TrimSpace(u+" repository:"+repo+":pull")] = 1
		}
	}
	for k, n := range each {
		if anonymous := strings.HasPrefix(k, "repository:"); n != want[k] && !(anonymous && 1 <= n && n <= refusals(took)) {
			t.Errorf("%s: %d token requests, want %d", k, n, want[k])
		}
		delete(want, k)
	}
	if len(want) != 0 {
		t.Errorf("no token requests for %v", want)
	}
	before := all
	start = time.Now()
	for range 20 { // wrong passwords
		if err := harness.LibraryPull(m.Nodes[0].Mirror(), images[0], authn.FromConfig(authn.AuthConfig{Username: "alice", Password: "wrong"})); err == nil {
			t.Fatal("a wrong password works")
		}
	}
	each, all = auth.Requests()
	most := refusals(time.Since(start))
	if n := each["alice repository:team/app0:pull"]; n < 2 || n > 1+most || all-before > 2*most {
		t.Errorf("20 pulls with a wrong password: %d token requests, %d of them with that password", all-before, n-1)
	}
}

// refusals returns how often the node may request the same token within a certain time if the
// registry refuses each time. The node caches a refusal for 10 seconds.
func refusals(took time.Duration) int { return 1 + int(took/(10*time.Second)) }

// containerd asks the mirror for tokens. For 20 pulls at the same time, the node requests only one
// token with the login from the token server, and one without.
func TestTokensForContainerdAreCached(t *testing.T) {
	t.Parallel()
	m, auth := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.SeedIn("east"))
	img := harness.WithGuardedHost(m.Registry.PushImage(t, "team/app", 1, 200_000, 100_000))
	pull := harness.Tool(t, "./containerdpull")
	hosts := harness.HostsDir(t, m.Nodes[0].Mirror())
	pulls := make([]func() error, 0, 20)
	for range cap(pulls) {
		pulls = append(pulls, func() error {
			_, err := harness.Run(pull, hosts, img.Repo+":"+img.Tag, "3", "0", harness.User, harness.Password)
			return err
		})
	}
	start := time.Now()
	harness.Concurrently(t, pulls...)
	most := refusals(time.Since(start))
	each, all := auth.Requests()
	anonymous := each["repository:team/app:pull"]
	if all != 1+anonymous || each["alice repository:team/app:pull"] != 1 || anonymous < 1 || anonymous > most {
		t.Errorf("%d pulls caused the token requests %v", len(pulls), each)
	}
	if _, err := harness.Run(pull, hosts, img.Repo+":"+img.Tag, "3", "0", harness.User, "wrong"); err == nil {
		t.Error("pulled with a wrong password")
	}
	harness.CheckSecrets(t, m, auth)
}

// While the node reads a blob, the connection to the registry breaks and the token expires. The
// node gets a new token and requests the rest of the blob.
func TestExpiredTokenIsRenewedMidBlob(t *testing.T) {
	t.Parallel()
	m, auth := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.SeedIn("east"))
	auth.Lifetime = 3 * time.Second // the third request for the blob is made after 5 s
	img := harness.WithGuardedHost(m.Registry.PushImage(t, "team/app", 1, 12*harness.MiB))
	m.Guarded.Proxy.SetBehaviour(harness.Behaviour{Rate: 2 * harness.MiB, Cut: 5 * harness.MiB})
	harness.Must(t, harness.LibraryPull(m.Nodes[0].Mirror(), img, &authn.Basic{Username: harness.User, Password: harness.Password}))
	c := m.Guarded.Proxy.Counts()
	if size := img.Manifest.Layers[0].Size; c.BlobRequests < 4 || c.BlobBytes != size {
		t.Errorf("the registry sent %d bytes in %d requests, want %d in 4 and more", c.BlobBytes, c.BlobRequests, size)
	}
	if each, _ := auth.Requests(); each["alice repository:team/app:pull"] < 2 {
		t.Errorf("no second token was fetched: %v", each)
	}
}

// A client that knows the digest of a private blob cannot read it through another repository or
// another registry.
func TestDigestAloneGivesNoAccess(t *testing.T) {
	t.Parallel()
	m, _ := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.SeedIn("east"))
	n := m.Nodes[0]
	img := harness.WithGuardedHost(m.Registry.PushImage(t, "team/app", 1, 1*harness.MiB))
	m.Registry.PushImage(t, "open/app", 2, 1000)
	m.Registry.PushImage(t, "library/hello", 3, 1000)
	harness.Must(t, harness.LibraryPull(n.Mirror(), img, authn.FromConfig(authn.AuthConfig{Username: harness.User, Password: harness.Password})))
	layer := img.Manifest.Layers[0].Digest.String()
	for repo, status := range map[string]int{
		harness.GuardedHost + "/team/app": http.StatusUnauthorized, harness.GuardedHost + "/open/app": http.StatusNotFound,
		"library/hello": http.StatusNotFound, harness.GuardedHost + "/none/such": http.StatusUnauthorized,
	} {
		for _, what := range []string{"blobs/" + layer, "manifests/" + img.Digest.String()} {
			got, header, _, err := harness.RawGet(n.Mirror(), "/v2/"+repo+"/"+what)
			harness.Must(t, err)
			if got != status {
				t.Errorf("%s %.15s: %d, want %d", repo, what, got, status)
			}
			if strings.Contains(header.Get("Www-Authenticate"), "Basic") {
				t.Errorf("%s: a Basic challenge", repo)
			}
		}
	}
}

// Nodes exchange a private image if their clients may read it, so the registry sends it once.
// Other clients do not get it, not even by its digest through a public repository.
func TestPrivateImageIsSharedWithReadersOnly(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	users := map[string]string{"alice": "pass-a", "bob": "pass-b"}
	m, _ := harness.NewGuardedMesh(t, users, []string{"team/app"}, harness.TwoZones...)
	img := harness.WithGuardedHost(m.Registry.PushImage(t, "team/app", 1, 40*harness.MiB, 16*harness.MiB, 8*harness.MiB, 1*harness.MiB))
	m.Registry.PushImage(t, "library/hello", 2, 1000)
	var pulls []func() error
	for i, n := range m.Nodes {
		name := []string{"alice", "bob"}[i%2]
		pulls = append(pulls, func() error {
			return harness.LibraryPull(n.Mirror(), img, &authn.Basic{Username: name, Password: users[name]})
		})
	}
	start := time.Now()
	harness.Concurrently(t, pulls...)
	c := m.Guarded.Proxy.Counts()
	t.Logf("four pulls took %v; origin copies %.4f", time.Since(start).Round(time.Millisecond), float64(c.BlobBytes)/float64(img.Size))
	m.LogZones(t, img.Size)
	if copies := float64(c.BlobBytes-m.Races(t).Lost(img.Size)) / float64(img.Size); copies > harness.MaxCopies {
		t.Errorf("the registry sent %.3f copies", copies)
	}
	sent := c.BlobBytes
	harness.Concurrently(t, pulls...)
	if more := m.Guarded.Proxy.Counts().BlobBytes - sent; more != 0 {
		t.Errorf("the second pull took %d bytes of the registry", more)
	}
	for _, n := range m.Nodes {
		for _, auth := range []authn.Authenticator{authn.Anonymous, &authn.Basic{Username: "alice", Password: "wrong"}} {
			if err := harness.LibraryPull(n.Mirror(), img, auth); err == nil {
				t.Errorf("%s served the private image to %v", n.Name, auth)
			}
		}
		for _, repo := range []string{"library/hello", harness.GuardedHost + "/open/app"} {
			status, _, _, err := harness.RawGet(n.Mirror(), "/v2/"+repo+"/blobs/"+img.Manifest.Layers[0].Digest.String())
			if err != nil || status == http.StatusOK {
				t.Errorf("%s: a layer by its digest in %s: %d, %v", n.Name, repo, status, err)
			}
		}
	}
}

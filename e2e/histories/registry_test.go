package histories

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/hub"
)

const (
	registryHost = "lab.test"
	model        = "org/model" // the only repository at the hub
	modelFile    = "weights"
)

// health says how the registry and the hub are.
type health string

const (
	well             health = "well"
	limitsAnonymous  health = "limits anonymous requests"
	limitsEverything health = "limits all requests"
	broken           health = "broken"
)

// repository is one of the registry or the hub.
type repository struct {
	private  bool
	deleted  bool              // with its project; Harbor then responds with a 401
	closedTo map[string]bool   // passwords that have lost their right
	versions map[string]string // by reference
	pushed   []string          // all versions so far, the deleted ones too
	blocked  map[string]int    // the status with which a scanner blocks a version
}

// registry is a registry with a token server, and a hub. It notes its responses in a spec.
type registry struct {
	mu           sync.Mutex // guards all fields
	spec         spec
	health       health
	refusal      int              // the status for strangers
	banned       [nodes]bool      // all requests from these addresses get a 403
	harbor       bool             // the registry responds as Harbor does (tokens_test.go)
	noDatabase   bool             // that is how a broken Harbor fails; otherwise it sends a 5xx
	tokens       map[string]token // that the current key has signed
	issued       [nodes]int       // tokens
	quota        int              // anonymous downloads of image manifests that are left; indexes and HEADs are free
	limited      [nodes]int       // requests that got a 429
	passwords    map[string]bool
	repositories map[string]*repository
	content      map[string][]byte // by digest or commit
	indexOf      map[string]string // the version to which the manifest of a platform belongs
	lastRequest  time.Time
	lastFailure  time.Time // the end of the last pull that has met an outage or a limit
}

func newRegistry(refusal int) *registry {
	r := &registry{health: well, refusal: refusal, passwords: map[string]bool{}, repositories: map[string]*repository{}, content: map[string][]byte{}}
	r.tokens = map[string]token{}
	r.indexOf = map[string]string{}
	for _, name := range repositories {
		r.repositories[name] = &repository{versions: map[string]string{}, blocked: map[string]int{}, closedTo: map[string]bool{}}
	}
	return r
}

func (r *registry) add(mediaType string, v any) v1.Descriptor {
	data, _ := json.Marshal(v)
	d := digest.FromBytes(data)
	r.content[d.String()] = data
	return v1.Descriptor{MediaType: mediaType, Digest: d, Size: int64(len(data))}
}

// push moves a tag to a new version. All images have the same base layer, and every other one has an
// index with an attestation.
func (r *registry) push(n name) {
	repo, unique := r.repositories[n.repository], len(r.content)
	var version string
	if n.repository == model {
		version = hub.GitName(fmt.Append(nil, unique))
		r.content[version] = []byte(version)
	} else {
		config := r.add(v1.MediaTypeImageConfig, map[string]int{"n": unique})
		image := r.add(v1.MediaTypeImageManifest, oci.Manifest{
			SchemaVersion: 2, MediaType: v1.MediaTypeImageManifest, Config: &config, Layers: []v1.Descriptor{r.add(v1.MediaTypeImageLayer, "base")},
		})
		if len(repo.pushed)%2 == 1 {
			repo.versions[image.Digest.String()] = image.Digest.String()
			image.Platform = &v1.Platform{OS: "linux", Architecture: runtime.GOARCH}
			entries := []v1.Descriptor{image, r.attest(repo, image)}
			image = r.add(v1.MediaTypeImageIndex, oci.Manifest{SchemaVersion: 2, MediaType: v1.MediaTypeImageIndex, Manifests: entries})
			r.indexOf[entries[0].Digest.String()] = image.Digest.String()
		}
		version = image.Digest.String()
		r.sign(name{n.repository, version})
	}
	repo.versions[n.reference], repo.versions[version], repo.pushed = version, version, append(repo.pushed, version)
}

// attest adds an attestation of an image, and returns its entry for the index.
func (r *registry) attest(repo *repository, image v1.Descriptor) v1.Descriptor {
	entry := r.add(v1.MediaTypeImageManifest, oci.Manifest{SchemaVersion: 2, MediaType: v1.MediaTypeImageManifest, Subject: &image})
	entry.Platform = &v1.Platform{OS: "unknown", Architecture: "unknown"}
	entry.Annotations = map[string]string{"vnd.docker.reference.type": "attestation-manifest", "vnd.docker.reference.digest": image.Digest.String()}
	repo.versions[entry.Digest.String()] = entry.Digest.String()
	return entry
}

// sign gives an image a new list of referrers.
func (r *registry) sign(n name) {
	list := oci.Manifest{MediaType: v1.MediaTypeImageIndex, Manifests: []v1.Descriptor{r.add(v1.MediaTypeImageManifest, len(r.content))}}
	r.repositories[n.repository].versions["referrers/"+n.reference] = r.add(list.MediaType, list).Digest.String()
}

// decide returns the response to a request with a new token.
func (r *registry) decide(node int, password string, n name) (status int, version string) {
	return r.decideBy(r.rightOf(password, n.repository), node, password, n)
}

// rightOf returns 200 if a password may read a repository now, or else the status of the refusal.
func (r *registry) rightOf(password, repository string) int {
	repo, isHarbor := r.repositories[repository], r.harbor && repository != model
	switch valid := r.passwords[password]; {
	case password != "" && !valid && (!isHarbor || repo == nil): // Harbor takes it for none
		return http.StatusUnauthorized
	case repo == nil:
		return http.StatusOK
	case !repo.private, valid && !repo.closedTo[password]:
		return http.StatusOK
	case password != "", repository == model:
		return http.StatusUnauthorized
	}
	return r.refusal
}

// decideBy returns the response to a request whose token has some right.
func (r *registry) decideBy(right, node int, password string, n name) (status int, version string) {
	switch repo := r.repositories[n.repository]; {
	case r.health == broken:
		return http.StatusNotImplemented, "" // nodes do not try again after this one
	case r.health == limitsEverything, r.health == limitsAnonymous && password == "":
		return http.StatusTooManyRequests, ""
	case repo == nil, right != http.StatusOK && password != "":
		return right, ""
	case r.banned[node]:
		return http.StatusForbidden, ""
	case repo.deleted:
		return http.StatusUnauthorized, ""
	case right != http.StatusOK:
		return right, ""
	case n.isBlob():
		return http.StatusOK, strings.TrimPrefix(n.reference, "blobs/")
	case repo.versions[n.reference] == "":
		return http.StatusNotFound, ""
	case repo.blocked[repo.versions[n.reference]] != 0:
		return repo.blocked[repo.versions[n.reference]], ""
	default:
		return http.StatusOK, repo.versions[n.reference]
	}
}

func isOutage(status int) bool { return status == http.StatusTooManyRequests || status >= 500 }

// countDownload charges the quota for a manifest. A node that vouches needs its own copy of the
// manifests that other nodes know of, so it may download those.
func (r *registry) countDownload(node int, password, version string) {
	m, _ := oci.ParseManifest(r.content[version])
	known := r.spec.last(func(o response) bool { return o.version == version && time.Since(o.at) > 0 })
	toVouch := r.spec.vouch && r.spec.trusts(node) && known.order > 0
	if m.MediaType == v1.MediaTypeImageManifest && password == "" && !toVouch {
		r.quota--
	}
}

// note adds a response to the spec. Its token was issued at the time decided.
func (r *registry) note(node int, password string, n name, status int, version string, decided time.Time) {
	if status == http.StatusTooManyRequests {
		r.spec.lastLimit = time.Now()
		r.limited[node]++
	}
	if isOutage(status) {
		return
	}
	next := response{
		order: len(r.spec.responses) + 1, at: time.Now(), node: node, born: r.spec.born[node], password: password, name: n, status: status, version: version,
		decided: decided, index: r.indexOf[n.reference], banned: r.banned[node] && status == http.StatusForbidden, seedRunning: r.spec.running[seed],
	}
	if repo := r.repositories[n.repository]; next.isForbidden() && !next.banned && (!repo.private || password != "") {
		next.blocked = repo.versions[n.reference]
	}
	r.spec.responses = append(r.spec.responses, next)
}

// handlerFor returns the registry and the hub as a node reaches them.
func (r *registry) handlerFor(node int, scheme string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.lastRequest = time.Now()
		switch path, isImage := strings.CutPrefix(q.URL.Path, "/v2/"); {
		case path == "/token":
			r.serveToken(w, q, node)
		case !isImage:
			r.serveModel(w, q, node, strings.TrimPrefix(q.Header.Get("Authorization"), "Bearer "))
		default:
			repository, reference, _ := strings.Cut(path, "/")
			n := name{repository, strings.TrimPrefix(reference, "manifests/")}
			if t, ok := r.checkToken(w, q, scheme, n); ok {
				r.serveImage(w, q, node, t, n)
			}
		}
	})
}

func (r *registry) serveImage(w http.ResponseWriter, q *http.Request, node int, t token, n name) {
	status, version := r.decideBy(t.right, node, t.password, n)
	madeUp := n.isDigest() && r.content[n.reference] == nil // nodes ask for that after a 403
	if n.repository != "" && !madeUp && !t.isOutdated(r, status, n) {
		r.note(node, t.password, n, status, version, t.issued)
	}
	if status == http.StatusUnauthorized && r.harbor {
		r.refuseAsHarbor(w, q, node, t, n)
		return
	}
	if q.Method == http.MethodGet && !n.isBlob() {
		r.countDownload(node, t.password, version)
	}
	w.Header().Set("Docker-Content-Digest", version)
	w.Header().Set("Content-Type", oci.MediaTypeOf("", r.content[version]))
	w.Header().Set("Content-Length", strconv.Itoa(len(r.content[version])))
	w.WriteHeader(status)
	_, _ = w.Write(r.content[version])
}

var hubPath = regexp.MustCompile(`/(revision|tree|resolve)/([^/]+)`)

func (r *registry) serveModel(w http.ResponseWriter, q *http.Request, node int, password string) {
	m := hubPath.FindStringSubmatch(q.URL.Path)
	n := name{model, m[2]}
	status, commit := r.decide(node, password, n)
	r.note(node, password, n, status, commit, time.Now())
	private := r.repositories[model].private
	if password != "" && (status == http.StatusNotFound || status == http.StatusOK && m[1] == "revision") {
		// Such a response also says what anonymous clients would get.
		if private && status == http.StatusOK {
			r.note(node, "", n, http.StatusUnauthorized, "", time.Now())
		} else {
			r.note(node, "", n, status, commit, time.Now())
		}
	}
	git := hub.GitName([]byte(commit))
	w.Header().Set("X-Repo-Commit", commit)
	switch {
	case status == http.StatusNotFound:
		w.Header().Set("X-Error-Code", "RevisionNotFound")
		w.WriteHeader(status)
	case status != http.StatusOK:
		w.WriteHeader(status)
	case m[1] == "revision":
		fmt.Fprintf(w, `{"sha":%q,"private":%t}`, commit, private)
	case m[1] == "tree":
		fmt.Fprintf(w, `[{"type":"file","path":%q,"oid":%q,"size":%d}]`, modelFile, git, len(commit))
	default:
		w.Header().Set("Etag", `"`+git+`"`)
		http.ServeContent(w, q, "", time.Time{}, strings.NewReader(commit))
	}
}

package mirror

import (
	_ "crypto/sha256" // digest.Parse knows only linked algorithms
	_ "crypto/sha512"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// maxPath is the maximum length of a request path in bytes: 255 each for registry and repository,
// a digest, and room for escapes.
const maxPath = 1024

var uploadName = regexp.MustCompile(`^([a-zA-Z0-9_=+-][a-zA-Z0-9._=+-]{0,399})?$`) // "" begins an upload

// endpoint is the kind of thing that a path asks for: a manifest, a blob, a list of tags and so
// on.
type endpoint uint8

const (
	endpointBase endpoint = iota
	endpointManifest
	endpointBlob
	endpointTags
	endpointReferrers
	endpointToken
	endpointUpload
)

func (e endpoint) String() string {
	return [...]string{"base", "manifest", "blob", "tags", "referrers", "token", "upload"}[e]
}

// route is a parsed path.
type route struct {
	endpoint endpoint
	name     string        // registry and repository as in the path, not checked yet
	tag      string        // set if a manifest is named by tag
	digest   digest.Digest // of a blob, of referrers, or of a manifest named by digest
	upload   string        // name of an upload; "" begins one
	registry string        // in the path of a token request, where it stands for the parameter ns
}

// parsePath parses an escaped request path. Its errors are errRoute, errUpload, errName, oci.ErrTag
// and oci.ErrDigest.
func parsePath(escaped string) (route, error) {
	if len(escaped) > maxPath {
		return route{}, errName
	}
	// Two programs could read different names out of a path with an escaped slash.
	if strings.Contains(escaped, "%2F") || strings.Contains(escaped, "%2f") {
		return route{}, errName
	}
	path, err := url.PathUnescape(escaped)
	if err != nil {
		return route{}, errName
	}
	rest, ok := strings.CutPrefix(path, "/v2")
	switch {
	case !ok:
		return route{}, errRoute
	case rest == "" || rest == "/":
		return route{endpoint: endpointBase}, nil
	case path == tokenPath:
		return route{endpoint: endpointToken}, nil
	case strings.HasPrefix(path, tokenPath+"/") && strings.Count(rest, "/") == 2:
		return route{endpoint: endpointToken, registry: path[len(tokenPath)+1:]}, nil
	case rest[0] != '/':
		return route{}, errRoute
	}
	return parseEndpoint(rest[1:])
}

// CanServe reports whether a mirror can answer a request that a client has sent to a registry
// through the proxy: a GET or HEAD of a manifest, a blob or a list, with a valid path and without
// ns. Requests for /v2/ itself and for tokens are left to the registry.
func CanServe(r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	rt, err := parsePath(r.URL.EscapedPath())
	if err != nil || rt.endpoint == endpointBase || rt.endpoint == endpointToken || rt.endpoint == endpointUpload {
		return false
	}
	q, err := parseQuery(r.URL.RawQuery)
	return err == nil && !q.Has("ns")
}

// splitEndpoint splits what follows /v2/ into a name, an endpoint, and what is asked for. The last
// elements count, so that a repository may be called "manifests" or "blobs".
func splitEndpoint(path string) (name string, e endpoint, ref string, ok bool) {
	rest, ref, _ := strings.CutLast(path, "/")
	if name, ok := strings.CutSuffix(rest, "/blobs/uploads"); ok {
		return name, endpointUpload, ref, true
	}
	name, kind, _ := strings.CutLast(rest, "/")
	switch {
	case kind == "blobs" && ref == "uploads":
		return name, endpointUpload, "", true
	case kind == "blobs":
		return name, endpointBlob, ref, true
	case kind == "manifests":
		return name, endpointManifest, ref, true
	case kind == "referrers":
		return name, endpointReferrers, ref, true
	}
	return name, endpointTags, ref, kind == "tags" && ref == "list"
}

// parseEndpoint parses what follows /v2/.
func parseEndpoint(path string) (rt route, err error) {
	name, e, ref, ok := splitEndpoint(path)
	if !ok || name == "" {
		return route{}, errRoute
	}
	rt = route{endpoint: e, name: name}
	switch {
	case e == endpointTags:
	case e == endpointUpload && !uploadName.MatchString(ref):
		return route{}, errUpload
	case e == endpointUpload:
		rt.upload = ref
	case e == endpointManifest && !strings.Contains(ref, ":"):
		if !oci.ValidTag(ref) {
			return route{}, oci.ErrTag
		}
		rt.tag = ref
	default:
		if rt.digest, err = oci.ParseDigest(ref); err != nil {
			return route{}, err
		}
	}
	return rt, nil
}

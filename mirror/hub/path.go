package hub

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
)

// maxPath is the maximum length of an escaped request path in bytes.
const maxPath = 4 << 10

// Kinds of repositories, as in the paths of the hub's API.
const (
	models   = "models"
	datasets = "datasets"
	spaces   = "spaces"
)

// repository is a repository at the hub.
type repository struct {
	kind string
	id   string // NAME or OWNER/NAME
}

// path names the repository among all kinds: models/OWNER/NAME.
func (r repository) path() string { return r.kind + "/" + r.id }

// api returns the path of the repository in the hub's API.
func (r repository) api() string { return "/api/" + r.path() }

// page returns the path of the repository's page, below which its files are.
func (r repository) page() string {
	if r.kind == models {
		return "/" + r.id
	}
	return "/" + r.kind + "/" + r.id
}

func (r repository) String() string { return "hf:/" + r.page() }

// question is what a request asks for.
type question int

const (
	other     question = iota // anything that only the hub can answer
	resolve                   // a file
	info                      // what a revision is
	tree                      // the files of a revision, or of one of its directories
	pathsInfo                 // some files of a revision
	refs                      // the branches and tags
)

// route is a parsed path.
type route struct {
	question question
	repository
	revision string // branch, tag, commit, or refs/…
	path     string // of the file or directory, "" for the whole revision
}

// The paths that mean something here, still escaped. Clients may send the slashes in refs/pr/1 and
// refs/convert/parquet unescaped.
const (
	namePart     = `([^/]+|[^/]+/[^/]+)`
	revisionPart = `(refs/[^/]+/[^/]+|[^/]+)`
)

var (
	filePath = regexp.MustCompile(`^/(?:(datasets|spaces)/)?` + namePart + `/resolve/` + revisionPart + `/(.+)$`)
	apiPath  = regexp.MustCompile(`^/api/(models|datasets|spaces)/` + namePart + `(?:/(revision|tree|paths-info)/` + revisionPart + `(?:/(.+))?|/(refs))?$`)
)

// questions are what the verbs in apiPath ask for.
var questions = map[string]question{"": info, "revision": info, "tree": tree, "paths-info": pathsInfo, "refs": refs}

// parsePath parses an escaped path below the hub's address. A path that this package does not
// handle has the question other. Some paths below a repository look like the name of another
// repository, such as glue/parquet. They are parsed as info. That does no harm, because the hub
// answers that question and can tell the two apart.
func parsePath(escaped string) route {
	if len(escaped) > maxPath {
		return route{}
	}
	text := func(s string) string { s, _ = url.PathUnescape(s); return s } // checked below
	for part := range strings.SplitSeq(strings.TrimPrefix(escaped, "/"), "/") {
		if _, err := url.PathUnescape(part); err != nil || text(part) == "" || text(part) == "." || text(part) == ".." {
			return route{}
		}
	}
	var r route
	if m := apiPath.FindStringSubmatch(escaped); m != nil {
		r = route{questions[m[3]+m[6]], repository{m[1], text(m[2])}, cmp.Or(text(m[4]), "main"), text(m[5])}
	} else if m := filePath.FindStringSubmatch(escaped); m != nil && !strings.HasPrefix(escaped, "/api/") {
		r = route{resolve, repository{cmp.Or(m[1], models), text(m[2])}, text(m[3]), text(m[4])}
	}
	if !r.valid() || r.path != "" && r.question != tree && r.question != resolve {
		return route{}
	}
	return r
}

// cachePath matches the paths to which the hub redirects requests for small files.
var cachePath = regexp.MustCompile(`^/api/resolve-cache/(?:models/|(datasets/|spaces/))` + namePart + `/([0-9a-f]{40}/.+)$`)

// withoutCache returns the file's usual path for a cachePath, and any other path unchanged.
func withoutCache(escaped string) string {
	return cachePath.ReplaceAllString(escaped, "/${1}${2}/resolve/${3}")
}

// valid reports whether repository and revision are well-formed.
func (r route) valid() bool {
	if r.revision == "" || strings.Count(r.id, "/") > 1 || strings.ContainsFunc(r.revision+r.path, func(c rune) bool { return c < ' ' || c == 0x7f }) {
		return false
	}
	for name := range strings.SplitSeq(r.id, "/") {
		if name == "" || len(name) > 96 || strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") != "" {
			return false
		}
	}
	return true
}

// file returns the escaped path of a file at a revision.
func (r repository) file(revision, path string) string {
	return r.page() + "/resolve/" + url.PathEscape(revision) + "/" + escape(path)
}

// escape escapes the elements of a path.
func escape(path string) string {
	parts := strings.Split(path, "/")
	for i, p := range parts {
		parts[i] = url.PathEscape(p)
	}
	return strings.Join(parts, "/")
}

// IsFile reports whether an escaped path is that of a file at a commit, whose content never changes.
func IsFile(escaped string) bool {
	r := parsePath(escaped)
	return r.question == resolve && oci.IsCommit(r.revision)
}

func (r repository) ref() oci.Ref { return oci.ModelRef(r.path()) }

// parseRepository is the inverse of repository.path.
func parseRepository(path string) (repository, bool) {
	kind, id, _ := strings.Cut(path, "/")
	r := repository{kind, id}
	return r, (kind == models || kind == datasets || kind == spaces) && route{repository: r, revision: "main"}.valid()
}

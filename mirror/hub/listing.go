package hub

import (
	"encoding/json"
	"mime"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
)

// noTree stands for the name of a directory in git, which is not remembered. No client needs it to
// download files.
var noTree = strings.Repeat("0", 40)

// answerTree lists the files of a commit, or of one of its directories. The result is nil if only the hub can do
// that.
func (s *snapshot) answerTree(dir string, query url.Values) *answer {
	if isTrue(query.Get("expand")) || query.Has("cursor") {
		return nil
	}
	found := s.list(dir, isTrue(query.Get("recursive")))
	if len(found) == 0 && dir != "" {
		return notFound(s.commit)
	}
	return jsonAnswer(s.commit, found)
}

// answerPathsInfo answers a question about some files of a commit. The result is nil if only the hub can do
// that.
func (s *snapshot) answerPathsInfo(header http.Header, body []byte) *answer {
	wanted, ok := readPathsInfo(header, body)
	if !ok {
		return nil
	}
	found := []treeEntry{}
	for _, p := range wanted {
		if e, ok := s.find(p); ok {
			found = append(found, e.listed())
		} else if len(s.list(p, false)) > 0 {
			found = append(found, treeEntry{Type: "directory", OID: noTree, Path: p})
		}
	}
	return jsonAnswer(s.commit, found)
}

// find returns a file of the snapshot.
func (s *snapshot) find(path string) (entry, bool) {
	i, ok := slices.BinarySearchFunc(s.files, path, func(e entry, path string) int { return strings.Compare(e.path, path) })
	if !ok {
		return entry{}, false
	}
	return s.files[i], true
}

// list returns what is in a directory, with recursive also what is below it.
func (s *snapshot) list(dir string, recursive bool) []treeEntry {
	found := []treeEntry{}
	seen := make(map[string]bool)
	for _, e := range s.files {
		rest := e.path
		if dir != "" {
			var ok bool
			if rest, ok = strings.CutPrefix(e.path, dir+"/"); !ok {
				continue
			}
		}
		var parents []string
		for d := path.Dir(rest); d != "."; d = path.Dir(d) {
			parents = append(parents, d)
		}
		slices.Reverse(parents)
		for i, d := range parents {
			if full := path.Join(dir, d); !seen[full] && (i == 0 || recursive) {
				seen[full] = true
				found = append(found, treeEntry{Type: "directory", OID: noTree, Path: full})
			}
		}
		if len(parents) == 0 || recursive {
			found = append(found, e.listed())
		}
	}
	return found
}

// readPathsInfo returns the paths that a client asks about. ok is false if only the hub can
// answer, because the client also wants the last commit that changed each file. The JavaScript
// client, which sends JSON, asks for that commit with each file that it downloads, but does not
// use it. So it is answered without the commit.
func readPathsInfo(header http.Header, body []byte) (wanted []string, ok bool) {
	switch kind, _, _ := mime.ParseMediaType(header.Get("Content-Type")); kind {
	case "application/json":
		var q struct {
			Paths []string `json:"paths"`
		}
		err := json.Unmarshal(body, &q)
		return q.Paths, err == nil
	case "application/x-www-form-urlencoded":
		q, err := url.ParseQuery(string(body))
		return q["paths"], err == nil && !isTrue(q.Get("expand"))
	}
	return nil, false
}

func isTrue(s string) bool {
	v, err := strconv.ParseBool(s)
	return err == nil && v
}

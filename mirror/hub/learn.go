package hub

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// learn remembers what the hub has said to some credentials, and returns it for the client.
func (h *Hub) learn(rt route, auth string, query url.Values, header http.Header, data []byte, at time.Time) []byte {
	resp := names.HubResponse{At: at}
	switch rt.question {
	case info:
		resp.Commit, resp.Audience = h.learnRevision(rt, query, data, at)
	case refs:
		rt.revision, resp.Commit = mainBranch(data)
	case tree, pathsInfo:
		if resp.Commit = header.Get("X-Repo-Commit"); oci.IsCommit(rt.revision) {
			resp.Commit = rt.revision
		}
		data = h.learnFiles(rt, query, data, nextPage(header), resp.Commit)
	}
	if rt.valid() && oci.IsCommit(resp.Commit) {
		if h.client.base.Host == openHub && resp.Audience == names.Everybody && auth != "" {
			h.allowed(rt, "", resp)
		}
		h.allowed(rt, auth, resp)
	}
	return data
}

// allowed reports a response about a revision to the resolver. A complete list of files is stored
// at once, and others by SaveLists, because more of them may follow.
func (h *Hub) allowed(rt route, auth string, resp names.HubResponse) {
	h.names.HubAllowed(rt.query(auth), resp)
	if h.memory.complete(rt.repository, resp.Commit) {
		h.saveList(revisionKey{rt.repository, resp.Commit})
	}
}

// learnRevision remembers what the hub's response about a revision says. Its list of files may lack
// some, or all.
func (h *Hub) learnRevision(rt route, query url.Values, data []byte, at time.Time) (commit string, _ names.Audience) {
	var info repositoryInfo
	if json.Unmarshal(data, &info) != nil || !oci.IsCommit(info.SHA) {
		return "", names.Untold // not a response about a repository, as for /api/datasets/glue/parquet
	}
	if !isPlain(query) {
		return info.SHA, names.Untold // the response may lack what tells whether the repository is public
	}
	var about map[string]json.RawMessage
	_ = json.Unmarshal(data, &about) // as above
	delete(about, "siblings")
	is := revision{told: true, isPrivate: info.Private && !info.gated()}
	if info.audience() == names.Everybody {
		is.calledPublic = at
	}
	is.about, _ = json.Marshal(about) // cannot fail: it was JSON
	var files []entry
	for _, f := range info.Files {
		if e, ok := f.entry(); ok {
			files = append(files, e)
		}
	}
	h.memory.add(rt.repository, info.SHA, files)
	h.memory.revisions.Add(revisionKey{rt.repository, info.SHA}, is)
	h.described.Add(revisionKey{rt.repository, info.SHA}, at)
	return info.SHA, info.audience()
}

// mainBranch returns the branch that llama.cpp takes from the hub's list of branches: main, or else
// the first one. It asks for no revision by name.
func mainBranch(data []byte) (name, commit string) {
	var list branchList
	if json.Unmarshal(data, &list) != nil || len(list.Branches) == 0 {
		return "", ""
	}
	b := list.Branches[max(0, slices.IndexFunc(list.Branches, func(b branch) bool { return b.Name == "main" }))]
	if oci.IsCommit(b.Name) {
		return "", ""
	}
	return b.Name, b.Commit
}

// isPlain reports whether a question about a revision asks for no special answer.
func isPlain(query url.Values) bool {
	return len(query) == 0 || len(query) == 1 && query.Has("blobs")
}

// pageOf returns what names a page of a list in its query: "" for the first one.
func pageOf(query url.Values) string {
	page := url.Values{}
	for name, values := range query {
		if name != "recursive" && name != "expand" && name != "limit" {
			page[name] = values
		}
	}
	return page.Encode()
}

// learnFiles remembers the files in a list from the hub. It returns the list without the files'
// hashes for the hub's own transfer (Xet). next is the query for the next page, or nil if there is
// none.
func (h *Hub) learnFiles(rt route, query url.Values, data []byte, next url.Values, commit string) []byte {
	var list []map[string]json.RawMessage
	var files []treeEntry
	if json.Unmarshal(data, &list) != nil || json.Unmarshal(data, &files) != nil {
		return data
	}
	for _, f := range list {
		delete(f, "xetHash")
	}
	if clean, err := json.Marshal(list); err == nil {
		data = clean
	}
	if !oci.IsCommit(commit) {
		return data
	}
	var found []entry
	hidden := false // the hub may hide the digests of a gated repository from those without access
	for _, f := range files {
		if e, ok := f.entry(); ok {
			found = append(found, e)
		} else if f.LFS != nil {
			hidden = true
		}
	}
	if !hidden && rt.question == tree && rt.path == "" && isTrue(query.Get("recursive")) {
		h.memory.addPage(rt.repository, commit, pageOf(query), pageOf(next), next == nil, found)
	} else {
		h.memory.add(rt.repository, commit, found)
	}
	return data
}

package hub

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"time"
)

// learn remembers what the hub has said, and returns it for the client.
func (h *Hub) learn(rt route, query url.Values, header http.Header, data []byte, at time.Time) []byte {
	switch rt.question {
	case info:
		h.learnRevision(rt, query, data, at)
	case refs:
		h.learnBranches(rt, data, at)
	case tree, pathsInfo:
		return h.learnFiles(rt, query, data, nextPage(header), header.Get("X-Repo-Commit"))
	}
	return data
}

// learnRevision remembers what the hub's answer about a revision says. Its list of files may lack some, or
// all.
func (h *Hub) learnRevision(rt route, query url.Values, data []byte, at time.Time) {
	if !isPlain(query) {
		return // the answer may lack what tells whether the repository is public
	}
	var info repositoryInfo
	if json.Unmarshal(data, &info) != nil || !IsCommit(info.SHA) {
		return // not an answer about a repository, as for /api/datasets/glue/parquet
	}
	var about map[string]json.RawMessage
	_ = json.Unmarshal(data, &about) // as above
	delete(about, "siblings")
	is := revision{commit: info.SHA, told: true, at: at, membersOnly: info.Private && !info.gated()}
	is.about, _ = json.Marshal(about) // cannot fail: it was JSON
	h.learnVisibility(rt.repository, info, at)
	var files []entry
	for _, f := range info.Files {
		if e, ok := f.entry(); ok {
			files = append(files, e)
		}
	}
	h.remember(rt, is, files)
}

// learnBranches remembers the commit of the branch that llama.cpp takes from the hub's list of
// branches: main, or else the first one. It asks for no revision by name.
func (h *Hub) learnBranches(rt route, data []byte, at time.Time) {
	var list branchList
	if json.Unmarshal(data, &list) != nil || len(list.Branches) == 0 {
		return
	}
	b := list.Branches[max(0, slices.IndexFunc(list.Branches, func(b branch) bool { return b.Name == "main" }))]
	if rt.revision = b.Name; rt.valid() && IsCommit(b.Commit) && !IsCommit(b.Name) {
		h.remember(rt, revision{commit: b.Commit, at: at}, nil)
	}
}

// remember keeps what the hub has said about a revision and some of its files.
func (h *Hub) remember(rt route, is revision, files []entry) {
	h.memory.add(rt.repository, is.commit, files)
	h.memory.setRevision(rt.repository, rt.revision, is)
	if h.access.IsPublic(rt.ref()) {
		h.announce(rt.repository, rt.revision)
	}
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

// learnFiles remembers the files in a list of the hub's, and returns the list without their names in the
// hub's own transfer. next is the query for the next page, nil if there is none.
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
	if IsCommit(rt.revision) {
		commit = rt.revision
	}
	if !IsCommit(commit) {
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

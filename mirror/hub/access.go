package hub

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/mirror/access"
)

// This file turns the hub's answers into permissions. The package's documentation has the rules.

// filePart names a file among the parts of a repository that the hub allows one by one.
func filePart(commit, path string) string { return commit + "/" + path }

// listsPart does the same for all answers about a repository: its branches, revisions and lists of
// files.
const listsPart = "lists"

// about returns what a question is about, for the rules of access.
func (h *Hub) about(rt route, auth string) access.Question {
	q := access.Question{Ref: rt.ref(), Part: listsPart, Authorization: auth}
	if rt.question == resolve {
		q.Part = filePart(h.commitOf(rt), rt.path)
	}
	if !IsCommit(rt.revision) {
		is, _ := h.memory.revision(rt.repository, rt.revision)
		q.Tagged = is.at
	}
	return q
}

// allowFile records that the hub has given a file for these credentials.
func (h *Hub) allowFile(rt route, commit, auth string, at time.Time) {
	h.access.AllowPart(rt.ref(), filePart(commit, rt.path), auth, at)
	if is, _ := h.memory.revision(rt.repository, commit); is.membersOnly && auth != "" {
		h.access.AllowInOutage(rt.ref(), "", auth, at)
	}
}

// learnRefusal records what an error of the hub says of access.
func (h *Hub) learnRefusal(rt route, auth string, err error, at time.Time) {
	var no *answer
	if !errors.As(err, &no) {
		return
	}
	switch code := no.header.Get("X-Error-Code"); {
	case code == "EntryNotFound": // the client may hear that again while the hub is away
		commit := no.header.Get("X-Repo-Commit")
		if _, _, absent := h.memory.find(rt.repository, commit, rt.path); absent {
			h.access.AllowPart(rt.ref(), filePart(commit, rt.path), auth, at)
		}
	case code == "GatedRepo" && auth == "": // other files may be for everybody
		h.access.RefusePart(rt.ref(), h.about(rt, "").Part, "")
	case no.denies():
		h.access.Refuse(rt.ref(), auth)
	}
	if auth == "" && isDenial(err) {
		h.unsave(rt.repository)
	}
}

// isDenial reports whether an error is a denial in the hub's own words. A bare 403 may come from a
// firewall, or from the hub's storage after a signature has expired.
func isDenial(err error) bool {
	var no *answer
	return errors.As(err, &no) && no.denies() && (no.status == http.StatusUnauthorized || no.header.Get("X-Error-Code") != "")
}

// learnVisibility records what the hub has said about a whole repository.
func (h *Hub) learnVisibility(r repository, info repositoryInfo, at time.Time) {
	h.described.Add(r, at)
	switch {
	case info.public():
		h.access.Allow(r.ref(), "", at)
		return
	case info.Private:
		h.access.Refuse(r.ref(), "")
	default:
		h.access.RefusePart(r.ref(), "", "")
	}
	h.unsave(r)
}

const (
	// describeInterval is the least time between two questions of askVisibility about a
	// repository.
	describeInterval = 4 * time.Minute
	// describePatience is how long a client waits for the answer. A later one counts too.
	describePatience = 2 * time.Second
)

// askVisibility asks the hub whether all files of a repository are for everybody, after it has
// given one of them without credentials. If they are, the other files in the commit's list need no
// question of their own, and other nodes may have the list.
func (h *Hub) askVisibility(ctx context.Context, r repository, commit string) {
	if at, _ := h.described.Get(r); time.Since(at) < describeInterval || !h.memory.listed(r, commit) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, describePatience)
	defer cancel()
	_, err := access.Ask(ctx, h.access, r.ref(), "", "visibility", func(ctx context.Context) (any, error) {
		return nil, h.fetchVisibility(ctx, r, commit)
	})
	if err != nil {
		log.Debugw("cannot tell whether the repository is public", "ref", r.String(), "err", err)
	}
}

func (h *Hub) fetchVisibility(ctx context.Context, r repository, commit string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	at := time.Now()
	defer h.described.Add(r, at) // also after a failure
	resp, err := h.client.ask(ctx, http.MethodGet, r.api()+"/revision/"+commit+"?expand=sha&expand=private&expand=gated", "")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var info repositoryInfo
	if json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&info) != nil || info.SHA != commit {
		return errAnswer
	}
	h.learnVisibility(r, info, at)
	for name, is := range h.memory.branches(r) {
		if is == commit && info.public() {
			h.announce(r, name)
		}
	}
	return nil
}

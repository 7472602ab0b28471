package hub

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// This file tells the resolver what the hub's responses mean for access.

// query returns a request as the resolver takes it.
func (rt route) query(auth string) names.ModelQuery {
	q := names.ModelQuery{Caller: names.Caller{Ref: rt.ref(), Auth: auth}, Revision: rt.revision}
	if rt.question == resolve {
		q.Path = rt.path
	}
	return q
}

// learnRefusal reports an error of the hub to the resolver.
func (h *Hub) learnRefusal(rt route, auth string, err error, at time.Time) {
	var no *answer
	if !errors.As(err, &no) {
		return
	}
	switch q, code := rt.query(auth), no.header.Get("X-Error-Code"); {
	case code == "EntryNotFound": // the client may get the same 404 in an outage
		commit := no.header.Get("X-Repo-Commit")
		if _, _, absent := h.memory.find(rt.repository, commit, rt.path); absent {
			h.names.HubAllowed(q, names.HubResponse{At: at, Commit: commit})
		}
	case code == "RevisionNotFound":
		h.names.HubRefused(q, names.NoRevision, err)
	case code == "GatedRepo" && auth == "": // other files may be for everybody
		h.names.HubRefused(q, names.NotPublic, err)
	case no.denies() && (isDenial(err) || !oci.IsPage(err)):
		h.names.HubRefused(q, names.NoAccess, err)
	case auth == "":
		h.names.NoteLimit(names.TagName(q.Ref, q.Revision), err)
	}
}

// isDenial reports whether an error is a denial that the hub itself has sent. A bare 403 may come
// from a firewall, or from the hub's storage after a signature has expired.
func isDenial(err error) bool {
	var no *answer
	return errors.As(err, &no) && no.denies() && (no.status == http.StatusUnauthorized || no.header.Get("X-Error-Code") != "")
}

const (
	// describeInterval is the least time between two questions of askVisibility about a
	// commit.
	describeInterval = 4 * time.Minute
	// describePatience is how long a client waits for the answer. A later one counts too.
	describePatience = 2 * time.Second
)

// openHub is the one hub whose public repositories are known to need no token. Any other hub has
// to prove that by serving a file to an anonymous request.
const openHub = "huggingface.co"

// askVisibility asks the hub whether all files of a repository are public. It is called after the
// hub has given one of them without credentials. If all are public, the other files in the
// commit's list need no request of their own, and other nodes may have the list.
func (h *Hub) askVisibility(ctx context.Context, r repository, commit string) {
	if is, _ := h.memory.revision(r, commit); time.Since(is.calledPublic) < describeInterval {
		// The hub has just called the repository public, perhaps to a client with a token.
		h.allowed(route{repository: r, revision: commit}, "", names.HubResponse{At: is.calledPublic, Commit: commit, Audience: names.Everybody})
	}
	if at, _ := h.described.Get(revisionKey{r, commit}); time.Since(at) < describeInterval || !h.memory.listed(r, commit) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, describePatience)
	defer cancel()
	_, err := names.Share(ctx, h.names, names.Caller{Ref: r.ref()}, "visibility "+commit, func(ctx context.Context) (any, error) {
		return nil, h.fetchVisibility(ctx, r, commit)
	})
	if err != nil {
		log.Debugw("cannot tell whether the repository is public", "ref", r.String(), "err", err)
	}
}

func (h *Hub) fetchVisibility(ctx context.Context, r repository, commit string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	at := h.names.Now()
	defer h.described.Add(revisionKey{r, commit}, at) // also after a failure
	resp, err := h.client.ask(ctx, http.MethodGet, r.api()+"/revision/"+commit+"?expand=sha&expand=private&expand=gated", "")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var info repositoryInfo
	if json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&info) != nil || info.SHA != commit {
		return errAnswer
	}
	h.allowed(route{repository: r, revision: commit}, "", names.HubResponse{At: at, Commit: commit, Audience: info.audience()})
	return nil
}

package api

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// Verdict is the result of a quick check of a node. It is part of the response of
// /v1/status?check=true. The check asks no registry.
type Verdict struct {
	// Hosts is the size of the mesh, this node included. It is 0 if the node cannot count them quickly.
	Hosts int `json:"hosts"`
	// Trouble has a sentence for each problem that was found, except for the one in Alone.
	Trouble []string `json:"trouble"`
	// Alone says why no peer is connected. Its level is ok if that may be on purpose.
	Alone *doctor.Check `json:"alone,omitempty"`
}

// getStatus responds with the state of the node. With ?check=true it adds a Verdict, for which it
// asks other hosts.
func (a *API) getStatus(w http.ResponseWriter, r *http.Request) error {
	var s Status
	if r.URL.Query().Get("check") == "true" {
		// Concurrent requests share the result, so that they do not multiply the traffic to other hosts.
		shared, _, _ := a.verdicts.Do("", func() (any, error) { return a.checkedStatus(context.WithoutCancel(r.Context())), nil })
		s, _ = shared.(Status)
	} else {
		s = a.Status()
	}
	if !admin.Trusted(r) {
		s = hideStatus(s)
	}
	return admin.WriteJSON(w, http.StatusOK, s)
}

// checkedStatus returns the state of the node with a Verdict.
func (a *API) checkedStatus(ctx context.Context) Status {
	v := &Verdict{}
	var missing []string
	var asking sync.WaitGroup
	asking.Go(func() { missing = a.MissingMembers(ctx) })
	asking.Go(func() { v.Hosts = a.Census.Count(ctx) })
	seenByPeers := a.TroubleSeenByPeers(ctx)
	asking.Wait()

	// Asking may have shown that peers are gone, so everything else is read afterwards.
	s := a.Status()
	if s.Peers == 0 {
		v.Alone = a.WhyAlone(ctx)
		if v.Alone == nil { // a peer has connected meanwhile
			s = a.Status()
		}
	}
	v.Trouble = append(a.troubles(s.History), slices.Concat(seenByPeers, missing)...)
	s.Verdict = v
	return s
}

// getAlone responds with the check that says why no peer is connected, or with null if one is.
func (a *API) getAlone(w http.ResponseWriter, r *http.Request) error {
	shared, _, _ := a.verdicts.Do("alone", func() (any, error) { return a.WhyAlone(context.WithoutCancel(r.Context())), nil })
	return admin.WriteJSON(w, http.StatusOK, shared)
}

package api

import (
	"context"
	"net/http"
	"sync"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/doctor"
)

// Verdict sums up how a node is. It is part of the response of /v1/status?check=true.
type Verdict struct {
	// Hosts is the size of the mesh, this node included. It is 0 if the node cannot count them quickly.
	Hosts int `json:"hosts"`
	// Trouble has the sentences that /v1/fleet has for this node, except for that about Alone.
	Trouble []string `json:"trouble"`
	// Alone says why no peer is connected. Its level is ok if that may be on purpose.
	Alone *doctor.Check `json:"alone,omitempty"`
}

// getStatus responds with the state of the node. With ?check=true it adds a Verdict, for which it
// asks other hosts.
func (a *API) getStatus(w http.ResponseWriter, r *http.Request) error {
	var verdict *Verdict
	if r.URL.Query().Get("check") == "true" {
		// Concurrent requests share the result, so that they do not multiply the traffic to other hosts.
		shared, _, _ := a.verdicts.Do("", func() (any, error) { return a.verdict(context.WithoutCancel(r.Context())), nil })
		verdict = shared.(*Verdict)
	}
	s := a.Status()
	s.Verdict = verdict
	return admin.WriteJSON(w, http.StatusOK, s)
}

func (a *API) verdict(ctx context.Context) *Verdict {
	v := &Verdict{Trouble: a.troubles(a.history())}
	var asking sync.WaitGroup
	asking.Go(func() { v.Hosts = a.Census.Count(ctx) })
	asking.Go(func() { v.Alone = a.WhyAlone(ctx) })
	v.Trouble = append(v.Trouble, a.portTrouble(ctx)...)
	asking.Wait()
	return v
}

// getAlone responds with the check that says why no peer is connected, or with null if one is.
func (a *API) getAlone(w http.ResponseWriter, r *http.Request) error {
	shared, _, _ := a.verdicts.Do("alone", func() (any, error) { return a.WhyAlone(context.WithoutCancel(r.Context())), nil })
	return admin.WriteJSON(w, http.StatusOK, shared)
}

// portTrouble returns a sentence if other hosts cannot connect to a port of this node.
func (a *API) portTrouble(ctx context.Context) []string {
	if closed := a.ClosedPorts(ctx); closed != "" {
		return []string{closed + " cannot be reached"}
	}
	return nil
}

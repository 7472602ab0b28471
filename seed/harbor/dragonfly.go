package harbor

import (
	"fmt"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/seed/preheat"
)

// The only supported kind of job is a preheat of an image.
const (
	preheatType = "preheat"
	imageType   = "image"
)

// maxTasks is the maximum number of blobs in an answer, over all nodes.
const maxTasks = 1000

// harborTimeout is the default time-out of a job. Harbor stops polling a little earlier.
const harborTimeout = 35 * time.Minute

// jobBody is the body of POST /oapi/v1/jobs, without the fields that have no meaning here, like
// scheduler clusters.
type jobBody struct {
	Type string `json:"type"`
	Args struct {
		Type    string            `json:"type"`
		URL     string            `json:"url"`
		Headers map[string]string `json:"headers"`
		Scope   string            `json:"scope"`
		Timeout time.Duration     `json:"timeout"` // nanoseconds; 0: harborTimeout
	} `json:"args"`
}

// scopes maps the scopes of Dragonfly's API to those of package preheat.
var scopes = map[string]preheat.Scope{
	"":                 preheat.ScopeSeeds,
	"single_seed_peer": preheat.ScopeSeed,
	"single_peer":      preheat.ScopeSeed, // the same in Harbor 2.12
	"all_seed_peers":   preheat.ScopeSeeds,
	"all_peers":        preheat.ScopeAll,
}

// jobAnswer is a job in Dragonfly's format.
type jobAnswer struct {
	ID      preheat.ID `json:"id"`
	Created time.Time  `json:"created_at"`
	Updated time.Time  `json:"updated_at"`
	State   string     `json:"state"` // PENDING, SUCCESS or FAILURE; Harbor treats any other value as a failure
	Result  *jobResult `json:"result"`
}

type jobResult struct {
	JobStates []jobState `json:"job_states"`
}

type jobState struct {
	Error   string          `json:"error"`
	Results []clusterResult `json:"results"`
}

type clusterResult struct {
	Cluster int    `json:"scheduler_cluster_id"`
	Success []task `json:"success_tasks"`
	Failure []task `json:"failure_tasks"`
}

type task struct {
	URL         string `json:"url"`
	Hostname    string `json:"hostname"`
	IP          string `json:"ip"`
	Description string `json:"description,omitempty"`
}

func (s *server) createJob(w http.ResponseWriter, r *http.Request) error {
	var b jobBody
	if err := decode(w, r, &b); err != nil {
		return err
	}
	scope, ok := scopes[b.Args.Scope]
	switch {
	case b.Type != preheatType || b.Args.Type != imageType:
		return fmt.Errorf("%w: want type preheat of an image, not %.40q of %.40q", preheat.ErrInvalid, b.Type, b.Args.Type)
	case !ok:
		return fmt.Errorf("%w: scope %.40q: want single_seed_peer, all_seed_peers or all_peers", preheat.ErrInvalid, b.Args.Scope)
	}
	job, err := s.create(b.Args.URL, "", b.Args.Headers, scope, timeout(b.Args.Timeout))
	if err != nil {
		return err
	}
	return write(w, http.StatusOK, answer(job))
}

// timeout returns the time-out of a job: the d that Harbor requested, or harborTimeout if d is not
// allowed.
func timeout(d time.Duration) time.Duration {
	if d >= time.Second && d <= preheat.MaxTimeout {
		return d
	}
	return harborTimeout
}

func (s *server) getJob(w http.ResponseWriter, r *http.Request) error {
	job, err := s.job(r)
	if err != nil {
		return err
	}
	return write(w, http.StatusOK, answer(job))
}

// answer returns a job in Dragonfly's format.
func answer(j preheat.Job) jobAnswer {
	a := jobAnswer{ID: j.ID, Created: j.Created.UTC(), Updated: j.Updated.UTC(), State: "PENDING"}
	switch {
	case j.State == preheat.Succeeded:
		a.State = "SUCCESS"
	case j.State.Ended():
		a.State = "FAILURE"
	}
	if j.State.Ended() {
		a.Result = result(j)
	}
	return a
}

// result lists the blobs of each node, failures first.
func result(j preheat.Job) *jobResult {
	base := ""
	if i, err := preheat.ParseImage(j.Image, ""); err == nil {
		base = "https://" + i.Registry + "/v2/" + i.Repository + "/blobs/"
	}
	c := clusterResult{Cluster: 1, Success: []task{}, Failure: []task{}}
	for _, n := range j.Nodes {
		for _, l := range n.Layers {
			if l.State != preheat.Succeeded && len(c.Failure) < maxTasks {
				c.Failure = append(c.Failure, task{base + l.Digest.String(), n.PeerID, n.Name, l.Reason})
			}
		}
		if n.State != preheat.Succeeded {
			continue
		}
		for _, l := range j.Layers {
			if len(c.Success) < maxTasks {
				c.Success = append(c.Success, task{URL: base + l.Digest.String(), Hostname: n.PeerID, IP: n.Name})
			}
		}
	}
	return &jobResult{[]jobState{{Error: j.Reason, Results: []clusterResult{c}}}}
}

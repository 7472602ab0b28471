package origin

import (
	"context"
	"net/http"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// Some registries admit only programs that they know. So requests carry the User-Agent of a
// client, not that of meshd. A request that no client waits for carries the User-Agent of a client
// that the registry has admitted before.

const (
	maxAgents = 1024 // registries
	maxAgent  = 1024 // bytes
)

type agentKey struct{}

// WithUserAgent returns a context for requests on behalf of a client that has this User-Agent.
// Such requests are sent even while the node's own login with the same password is paused.
func WithUserAgent(ctx context.Context, agent string) context.Context {
	if len(agent) > maxAgent {
		agent = ""
	}
	return context.WithValue(ctx, agentKey{}, agent)
}

func isForClient(ctx context.Context) bool { return ctx.Value(agentKey{}) != nil }

func agentOf(ctx context.Context) string {
	agent, _ := ctx.Value(agentKey{}).(string)
	return agent
}

// agents remembers the User-Agent of a client that a registry has admitted, by the registry's name.
// It is safe for concurrent use.
type agents struct{ admitted *lru.Cache[string, string] }

func newAgents() agents {
	return agents{lrucache.New[string, string](maxAgents)}
}

// choose returns the User-Agent for a request: one that the registry has admitted, else that of the
// client, else meshd's own.
func (a agents) choose(ctx context.Context, registry string) string {
	if agent, ok := a.admitted.Get(registry); ok {
		return agent
	}
	if agent := agentOf(ctx); agent != "" {
		return agent
	}
	return userAgent
}

// note records how a registry has answered a request on behalf of a client.
func (a agents) note(ctx context.Context, registry, agent string, status int) {
	switch {
	case status == http.StatusForbidden:
		a.admitted.Remove(registry)
	case status < http.StatusBadRequest && agentOf(ctx) != "":
		a.admitted.ContainsOrAdd(registry, agent)
	}
}

package join

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/setup"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// tellVerdict lets the clients pull, and prints doctor's rows about their routes and then the
// verdict. It returns the status on which that is based.
func (c clients) tellVerdict(ctx context.Context) (api.Status, error) {
	runtimes := setup.FindForJoin(ctx, c.admin)
	routes := runtimes.Routes(ctx)
	var rows []doctor.Check
	for _, r := range routes {
		rows = append(rows, r.Check())
	}
	if err := cli.PrintChecks(c.user.out, rows); err != nil {
		return api.Status{}, err
	}
	if runtimes.DockerIsStopped() {
		c.user.tell("Docker is not running. Once it is, run: sudo meshd setup docker")
		routes = append(routes, setup.Route{Client: "docker", PublicWay: setup.NotChecked})
	}
	var status api.Status
	err := c.admin.Do(ctx, http.MethodGet, "/v1/status?check=true", nil, &status)
	if err == nil {
		c.user.tell("%s %s", meshSize(&status), verdictOn(routes))
	}
	return status, err
}

func meshSize(s *api.Status) string {
	if s.Peers == 0 { // "it" in the next sentence has to mean the mesh
		return "This host is alone in its mesh so far."
	}
	return cli.MeshSize(s)
}

// verdictOn says in a sentence for each client whether its pulls use the mesh.
func verdictOn(routes []setup.Route) string {
	var names, sentences []string
	for _, r := range routes {
		if !slices.Contains(names, r.Client) {
			names = append(names, r.Client)
		}
	}
	for _, name := range names {
		own := slices.DeleteFunc(slices.Clone(routes), func(r setup.Route) bool { return r.Client != name })
		sentences = append(sentences, fmt.Sprintf(sentenceFor(own), displayName(name)))
	}
	return cmp.Or(strings.Join(sentences, " "), `No container client is in use here; "meshd setup" connects one later.`)
}

// sentenceFor returns the format of the verdict on the routes of one client.
func sentenceFor(routes []setup.Route) string {
	anyUsesMesh := slices.ContainsFunc(routes, func(r setup.Route) bool { return r.Public })
	anyIsFaulty := slices.ContainsFunc(routes, func(r setup.Route) bool {
		return r.Check().Level == doctor.Warn || r.Check().Level == doctor.Fail
	})
	anyIsUnchecked := slices.ContainsFunc(routes, func(r setup.Route) bool { return r.PublicWay == setup.NotChecked })
	switch {
	case anyUsesMesh && (anyIsFaulty || anyIsUnchecked):
		return "Some of %s's pulls use it: see above."
	case anyUsesMesh:
		return "%s's pulls use it."
	case anyIsUnchecked:
		return "It is not checked whether %s's pulls use it."
	}
	return "%s's pulls do not use it yet."
}

package lab

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/plan"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// sampleWait is long enough for the nodes to note the traffic of a pull that has just ended.
const sampleWait = 3 * time.Second

// RunForecast runs a scenario with real nodes. Then it plans the rollout of another image of the same
// size from what one node says, without the scenario, and rolls that image out.
func RunForecast(ctx context.Context, s *spec.Scenario, opts Options) (f *Forecast, err error) {
	if len(s.Faults) > 0 {
		return nil, s.FieldError("faults", "not supported with --plan")
	}
	next := *s // the lab changes its seed
	err = with(ctx, &next, opts, func(l *labRun) error {
		f, err = l.forecast(ctx)
		return err
	})
	return f, err
}

func (l *labRun) forecast(ctx context.Context) (*Forecast, error) {
	if _, err := l.run(ctx); err != nil {
		return nil, err
	}
	l.scenario.Seed++ // for other bytes
	img, err := l.hosts.push(ctx)
	if err != nil {
		return nil, err
	}
	sleepUntil(ctx, time.Now().Add(sampleWait))
	l.log("planning the next rollout")
	f, err := l.makePlan(ctx, fmt.Sprintf("%s/%s@%s", registryName, testbed.Repository, img.Digest))
	if err != nil {
		return nil, err
	}
	l.hosts.registry.BlobBytes.Store(0)
	f.Measured, err = l.rollOut(ctx, img)
	return f, err
}

// makePlan asks the first host, as `meshd sim plan --image` does.
func (l *labRun) makePlan(ctx context.Context, image string) (*Forecast, error) {
	n := l.hosts.all[slices.IndexFunc(l.hosts.all, func(h *host) bool { return h.script.Host })]
	text, err := plan.Survey(ctx, func(ctx context.Context, path string, out any) error {
		return testbed.GetJSON(ctx, n.HTTP, "http://"+n.Admin+path, out)
	}, plan.Question{Image: image})
	if err != nil {
		return nil, err
	}
	s, err := spec.Parse("the scenario of the mesh", text)
	if err != nil {
		return nil, err
	}
	p, err := plan.Make(ctx, []*spec.Scenario{s}, func(ctx context.Context, s *spec.Scenario, o netsim.Options) (*report.Result, error) {
		return netsim.Run(ctx, s, o)
	})
	return &Forecast{Scenario: string(text), Plan: p}, err
}

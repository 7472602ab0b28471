package mesh

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// While an image arrives, its node tells how much of it is here and where that came from.
func TestArrivingImageIsShown(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.SeedIn("east"), harness.NodeIn("east"))
	img := m.Registry.PushImage(t, "library/slow", 7, 32*harness.MiB)
	// Not a low rate: the host would soon read a piece from the registry, in a race.
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{PauseAfter: 2 * harness.MiB, Pause: harness.ClientTimeout})
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	n := m.Nodes[1]
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = harness.HTTPPull(ctx, n.Mirror(), img) // is cut off below
	}()
	var now struct {
		Pulls []struct {
			Image, Map string
			Share      float64
			Pieces     struct{ Total, Zone, Disk, Origin int }
		}
		History []struct {
			In testbed.Source `json:"bytes_in"`
		}
	}
	history := func() (sum testbed.Source) {
		for _, step := range now.History {
			sum = sum.Plus(step.In)
		}
		return sum
	}
	n.WaitFor(t, "a part of the layer", time.Minute, func() error {
		if err := harness.GetJSON("http://"+n.Admin()+"/v1/pulls", &now); err != nil {
			return err
		}
		if len(now.Pulls) != 1 || now.Pulls[0].Pieces.Zone == 0 || history().Zone == 0 {
			return errors.New("nothing has arrived")
		}
		return nil
	})
	p := now.Pulls[0]
	if p.Image != "docker.io/library/slow:latest" || p.Share <= 0 || p.Share >= 1 || p.Pieces.Disk+p.Pieces.Origin > 0 ||
		len(p.Map) != p.Pieces.Total || strings.Count(p.Map, "z") != p.Pieces.Zone {
		t.Errorf("%+v", p)
	}
	if history().Origin > 4<<10 { // a manifest may come from the registry
		t.Errorf("history: %+v", now.History)
	}
	out, err := n.Run(t, "pulls")
	harness.Must(t, err)
	if !strings.Contains(out, "docker.io/library/slow:latest") || !strings.Contains(out, "own zone 100 %") {
		t.Errorf("meshd pulls prints\n%s", out)
	}
	cancel()
	<-done
}

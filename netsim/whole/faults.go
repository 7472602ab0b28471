package whole

import (
	"context"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// strike makes a fault happen now, and returns when it is over or ctx ends.
func (r *run) strike(ctx context.Context, k vnet.Strike) error {
	switch k.Harm {
	case vnet.HarmKill:
		return r.kill(ctx, k)
	case vnet.HarmRestart:
		return r.machines[k.Node].restart(ctx, k.For)
	case vnet.HarmSlow:
		undoAfter(ctx, k.For, r.wiring.nodes[k.Node].links.scale(k.Factor))
	case vnet.HarmPipe:
		undoAfter(ctx, k.For, r.wiring.pipes[k.Zone].scale(k.Factor))
	case vnet.HarmCut:
		undoAfter(ctx, k.For, r.wiring.pipes[k.Zone].block())
	case vnet.HarmOrigin:
		return r.stopRegistry(ctx, k)
	}
	return nil
}

// undoAfter calls undo after a time. With the time 0 the fault stays for good.
func undoAfter(ctx context.Context, d time.Duration, undo func()) {
	if d > 0 && sleep.For(ctx, d) {
		undo()
	}
}

// stopRegistry makes the registry refuse connections, or drop all packets if the fault is silent.
func (r *run) stopRegistry(ctx context.Context, k vnet.Strike) (err error) {
	if k.Silent {
		undoAfter(ctx, k.For, r.wiring.registry.links.block())
		return nil
	}
	r.registry.beginOutage()
	undoAfter(ctx, k.For, func() { err = r.registry.endOutage() })
	return err
}

// kill kills the node of a strike. The script cannot know which hosts are elected as relays, so for
// kill_relays it only chooses the zone.
func (r *run) kill(ctx context.Context, k vnet.Strike) error {
	victim := r.machines[k.Node]
	if r.scenario.Faults[k.Fault].KillRelays > 0 {
		zone := victim.Zone
		if victim = r.claimRelay(ctx, zone); victim == nil {
			return fmt.Errorf("faults[%d].kill_relays: no host of zone %s is a relay", k.Fault, r.scenario.Zones[zone].Name)
		}
	}
	victim.kill(ctx, k.Silent)
	return nil
}

// claimRelay returns a host of a zone that is a relay, and that no earlier call has returned. It returns
// nil if there is none.
func (r *run) claimRelay(ctx context.Context, zone int) *machine {
	for _, m := range r.machines {
		if m.Seed || m.Zone != zone {
			continue
		}
		if status, err := m.status(ctx); err != nil || !status.Relay {
			continue
		}
		if _, claimed := r.claimedRelays.LoadOrStore(m, nil); !claimed {
			return m
		}
	}
	return nil
}

package vnet

import (
	"math"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// A transfer that was requested before one of its ends died must not begin.
func TestDeadNodesHaveNoTransfers(t *testing.T) {
	const size, late = 1 << 20, 50 * time.Millisecond
	for _, tt := range []struct {
		name     string
		src, dst int32
		kill     int32
		served   bool
	}{
		{"both alive", 0, 1, 2, true},
		{"the sender died", 0, 1, 0, false},
		{"the receiver died", 0, 1, 1, false},
		{"from the registry", OriginNode, 1, 2, true},
		{"from the registry, receiver died", OriginNode, 1, 1, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := parse(t, "zones: [{name: a, hosts: 3}]\nlayers: [{size: 64MiB}]")
			top := NewTopology(s)
			f := newNetwork(top, swarm.Time(top.windowWidth()))
			f.commands.Put(Command{At: swarm.Time(late), Key: 1, Flow: Flow{Src: tt.src, Dst: tt.dst, PartSize: size, Size: size, MaxRate: 1e12}})
			f.KillNode(tt.kill)
			ended := false
			for w := int64(0); f.now < swarm.Time(time.Second); w++ {
				f.run(w)
			}
			for _, ev := range f.out {
				ended = ended || ev.Kind == EventUploadEnded || ev.Kind == EventOriginDone
			}
			if ended != tt.served {
				t.Errorf("the transfer ended: %t, want %t", ended, tt.served)
			}
			if got := f.traffic.wasted; got != 0 {
				t.Errorf("%d bytes wasted", got)
			}
		})
	}
}

// A piece that comes in blocks goes on where an earlier transfer was stopped. The blocks that are
// there are not sent again, and the rest of the stopped transfer is wasted.
func TestBlocksAreKept(t *testing.T) {
	const size, block = 1 << 20, 1 << 17
	top := NewTopology(parse(t, "zones: [{name: a, hosts: 3}]\nhost: {up: 1MB/s, down: 1MB/s}\nlayers: [{size: 64MiB}]"))
	f := newNetwork(top, swarm.Time(top.windowWidth()))
	flow := func(src int32) Flow {
		return Flow{Src: src, Dst: 2, PartSize: size, Size: size, Block: block, MaxRate: 1e12}
	}
	f.commands.Put(Command{At: 0, Key: 1, Flow: flow(0)})
	f.commands.Put(Command{At: swarm.Time(500 * time.Millisecond), Op: StopFlow, Key: 1, Flow: Flow{Src: 0}})
	f.commands.Put(Command{At: swarm.Time(time.Second), Key: 2, Flow: flow(1)})
	for w := int64(0); f.now < swarm.Time(3*time.Second); w++ {
		f.run(w)
	}
	arrived := swarm.Time(0)
	for _, ev := range f.out {
		if ev.Kind == EventPieceArrived {
			arrived = ev.At
		}
	}
	// 500,000 bytes are three blocks and a part of the fourth.
	if left := arrived.Sub(swarm.Time(time.Second)).Seconds() * 1e6; left < size-3*block || left > size-2*block {
		t.Errorf("the second transfer took as long as %.0f bytes, want %d", left, size-3*block)
	}
	if got := f.traffic.wasted; got <= 0 || got >= block {
		t.Errorf("%d bytes wasted, want a part of one block", got)
	}
}

// If a connection to the registry is closed, the bytes that have left it but did not arrive are
// lost. What it has not sent yet does not leave it.
func TestClosedConnectionLosesBytes(t *testing.T) {
	const size, buffered = 1 << 20, 100_000
	top := NewTopology(parse(t, "zones: [{name: a, hosts: 1}]\nhost: {down: 1MB/s}\nlayers: [{size: 64MiB}]"))
	for _, tt := range []struct {
		name string
		at   time.Duration
		sent int64
	}{
		{"in the middle", 500 * time.Millisecond, 500_000 + buffered},
		{"near the end", time.Second, size},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newNetwork(top, swarm.Time(top.windowWidth()))
			f.commands.Put(Command{At: 0, Key: 1, Flow: Flow{Src: OriginNode, PartSize: size, Size: size, MaxRate: 1e12}})
			f.commands.Put(Command{At: swarm.Time(tt.at), Op: StopFlow, Key: 1, Flow: Flow{Src: OriginNode, Size: buffered}})
			for w := int64(0); f.now < swarm.Time(2*time.Second); w++ {
				f.run(w)
			}
			if got := f.traffic; got.origin < tt.sent-1 || got.origin > tt.sent+1 || got.wasted != got.origin {
				t.Errorf("the registry sent %d bytes and %d were wasted, want %d", got.origin, got.wasted, tt.sent)
			}
		})
	}
}

// A node that passes a piece on while it arrives, and gets nothing more of it, sends nothing more.
// After a while the transfer ends at both nodes.
func TestStalledTransferEnds(t *testing.T) {
	const size, block = 1 << 20, 1 << 17
	top := NewTopology(parse(t, "zones: [{name: a, hosts: 3}]\nlayers: [{size: 64MiB}]"))
	f := newNetwork(top, swarm.Time(top.windowWidth()))
	f.commands.Put(Command{Key: 1, Flow: Flow{Src: 0, Dst: 1, PartSize: size, Size: size, Block: block, MaxRate: 1e12, Flags: FlagArriving}})
	for w := int64(0); f.now < swarm.Time(2*blockWait); w++ {
		f.run(w)
	}
	told := map[int32]EventKind{}
	for _, ev := range f.out {
		if ev.At >= swarm.Time(blockWait) {
			told[ev.Node] = ev.Kind
		}
	}
	if told[0] != EventUploadEnded || told[1] != EventTransferReset {
		t.Errorf("the nodes were told %v", told)
	}
}

func parse(t testing.TB, text string) *spec.Scenario {
	t.Helper()
	s, err := spec.Parse("test.yaml", []byte("name: test\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A receiver may have kept more of a piece than its next sender has. The flow then waits.
func TestFlowWaitsForSenderWithLess(t *testing.T) {
	fl := Flow{Size: 10, PartSize: 10, Flags: FlagArriving, ready: 3, sent: 5, from: 5}
	if n := fl.nextStretch(); n != 0 {
		t.Errorf("it moves %d bytes", n)
	}
}

func TestNoLinkIsLoadedAboveItsCapacity(t *testing.T) {
	const size = 8 << 20
	top := NewTopology(parse(t, "zones: [{name: a, hosts: 1, in: 1MB/s}]\norigin: {zone: \"\"}\nlayers: [{size: 64MiB}]"))
	for _, tt := range []struct {
		name   string
		change func(*Network)
	}{
		{"a closed connection loses its buffers", func(net *Network) {
			net.commands.Put(Command{At: swarm.Time(time.Second), Op: StopFlow, Key: 1, Flow: Flow{Src: OriginNode, Size: 500_000}})
		}},
		{"a fault widens the link", func(net *Network) { net.ScaleLink(net.PipeIn(0), 2) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			net := newNetwork(top, swarm.Time(top.windowWidth()))
			net.commands.Put(Command{Key: 1, Flow: Flow{Src: OriginNode, PartSize: size, Size: size, MaxRate: 1e12}})
			tt.change(net)
			for w := int64(0); net.now < swarm.Time(5*time.Second); w++ {
				net.run(w)
			}
			var r report.Result
			net.fillSeries(&r)
			if l := r.Links[0]; l.Name != "into a" || math.Abs(l.Peak-1) > 0.001 {
				t.Errorf("the full link %q has a peak of %.3f, want 1", l.Name, l.Peak)
			}
		})
	}
}

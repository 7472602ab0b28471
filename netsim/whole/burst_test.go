package whole

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/units"
)

var (
	burstCount = flag.Uint64("bursts", 12, "how many seeds TestBursts plays")
	firstBurst = flag.Uint64("first-burst", sampleBursts, "the first seed of TestBursts")
)

// sampleBursts is how many seeds `make test` plays. Any so many consecutive seeds have each source on
// a thin link and on a fast one.
const sampleBursts = 6

const (
	kib = 1 << 10
	// inFlight is what the registry may have written to a response that the host has closed: the
	// send buffer of package memnet, and a segment.
	inFlight = 160 * kib
	// cutAt is when a thin link is cut. All pods have started, and the link is full.
	cutAt = 8 * time.Second
	// The bounds of a burst keep it cheap on a slow machine.
	maxBurstBlobs = 800
	maxBurstBytes = 32 << 20
)

// source says where the images of a burst are, besides the registry.
type source string

const (
	noPeer      source = "no peer"
	healthyPeer source = "a peer"
	limitedPeer source = "a peer with an upload limit"
)

// burst is a world in which one host starts many pods at once, each with an image of its own.
// Later the registry is down and the peer is gone. It depends on its seed alone.
type burst struct {
	seed    uint64
	source  source
	mbits   int           // the rate of the host's link
	cut     time.Duration // for which the link drops all packets, from cutAt on
	pods    []pod
	restart bool // of the host's node, before the outage
}

type pod struct {
	start        time.Duration
	layers       []int64
	manifestSize int           // at least; annotations make real manifests that long
	stall        time.Duration // of the registry's first response with the first layer
}

func drawBurst(seed uint64) burst {
	d := rand.New(rand.NewPCG(seed, 0))
	oneOf := func(values ...int) int { return values[d.IntN(len(values))] }
	b := burst{seed: seed, source: []source{noPeer, healthyPeer, limitedPeer}[seed%3], restart: d.IntN(2) == 0}
	count, largest := oneOf(50, 100, 200, 300), oneOf(2*kib, 20*kib, 100*kib)
	b.mbits = oneOf(1000, 10000)
	thin := seed%2 == 0
	if thin {
		count, largest = oneOf(30, 60), oneOf(400*kib, 800*kib)
		b.mbits = oneOf(4, 8, 16)
	}
	spread := time.Duration(oneOf(0, 1, 6)) * time.Second
	var blobs, bytes int
	for len(b.pods) < count && blobs < maxBurstBlobs && bytes < maxBurstBytes {
		p := pod{start: time.Duration(d.Float64() * float64(spread)), manifestSize: oneOf(0, 4*kib)}
		for range 1 + d.IntN(4) {
			size := largest/2 + d.IntN(largest/2)
			p.layers = append(p.layers, int64(size))
			bytes += size
		}
		blobs += 1 + len(p.layers)
		b.pods = append(b.pods, p)
	}
	switch {
	case thin && b.source == noPeer:
		for i := 0; i < len(b.pods); i += 4 {
			b.pods[i].stall = time.Duration(oneOf(5, 12, 25)) * time.Second
		}
	case thin:
		b.cut = time.Duration(oneOf(0, 0, 20)) * time.Second
	}
	return b
}

func (b burst) String() string {
	return fmt.Sprintf("burst %d: %d pods behind %d Mbit/s, cut for %v, %s, restart %v", b.seed, len(b.pods), b.mbits, b.cut, b.source, b.restart)
}

func TestSampleOfBursts(t *testing.T) { playBursts(t, 0, sampleBursts) }

func TestBursts(t *testing.T) {
	testkit.Long(t)
	playBursts(t, *firstBurst, *burstCount)
}

func playBursts(t *testing.T, first, count uint64) {
	if testing.Short() {
		t.Skip("runs whole nodes")
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := drawBurst(seed)
			t.Logf("%v; replay with -run TestBursts -first-burst %d -bursts 1", b, seed)
			onVirtualClock(t, b.play)
		})
	}
}

// play runs the burst, and checks that each pull gets the right bytes, that the registry sends one
// copy, and that the host alone serves all images in an outage.
func (b burst) play(t *testing.T, dir string) {
	hosts := 2
	if b.source == noPeer {
		hosts = 1
	}
	r := prepare(t, dir, hosts, b.images(t))
	defer r.cleanUp()
	b.startRegistry(t, r)
	host, peer := r.machines[0], r.machines[hosts-1]
	if b.source == limitedPeer {
		peer.config.Exchange.UploadLimit = units.Rate(64 * kib)
	}
	must(t, r.formMesh(t.Context()))
	if b.source != noPeer {
		for _, img := range r.images {
			must(t, pullImage(t, peer, img))
		}
	}

	host.station.links.scale(float64(b.mbits) / preparedMbits)
	before := r.registry.blobRequests.Load()
	var cutting sync.WaitGroup
	if b.cut > 0 {
		cutting.Go(func() {
			time.Sleep(cutAt)
			undoAfter(t.Context(), b.cut, host.station.links.block())
		})
	}
	b.pullAll(t, "the burst", host, r.images)
	cutting.Wait()
	time.Sleep(calmTime)
	if b.cut == 0 { // otherwise the host has lost its peer, and is right to read from the registry
		b.checkOneCopy(t, r, host, r.registry.blobRequests.Load()-before)
	}

	r.registry.beginOutage()
	if b.source != noPeer {
		must(t, peer.stop(t.Context()))
	}
	if b.restart {
		must(t, host.restart(t.Context(), time.Second))
	}
	b.pullAll(t, "the outage", host, r.images)
}

func (b burst) images(t *testing.T) (images []*image) {
	for i, p := range b.pods {
		img, err := newImage(fmt.Sprintf("v%d.%d", b.seed, i), p.layers)
		must(t, err)
		img.manifest = newBlob(fmt.Appendf(nil, "%-*s", p.manifestSize, img.manifest.data))
		images = append(images, img)
	}
	return images
}

func (b burst) startRegistry(t *testing.T, r *run) {
	var s stalls
	for i, p := range b.pods {
		s.pauses.Store(r.images[i].blobs[1].digest.String(), p.stall)
	}
	socket, err := r.registry.host.Listen(registryPort)
	must(t, err)
	go http.Serve(socket, s.around(r.registry)) //nolint:errcheck // it ends when the port closes
}

// pullAll starts each pod at its time, and reports those whose pulls fail or get wrong bytes.
func (b burst) pullAll(t *testing.T, phase string, host *machine, images []*image) {
	defer host.client.CloseIdleConnections()
	errs := make([]error, len(images))
	var pulls sync.WaitGroup
	for i, img := range images {
		pulls.Go(func() {
			time.Sleep(b.pods[i].start)
			errs[i] = pullImage(t, host, img)
		})
	}
	pulls.Wait()
	failures := map[string]int{}
	for _, err := range errs {
		if err != nil {
			failures[err.Error()]++
		}
	}
	for _, text := range slices.Sorted(maps.Keys(failures)) {
		t.Errorf("%d of %d pulls fail in %s: %s", failures[text], len(images), phase, text)
	}
}

// excuses are the reasons for which a host may read a second copy (docs/slow-pulls.md). It may test
// the registry's speed, and may prefer the registry to a limited peer.
var excuses = map[source][]string{
	healthyPeer: {"probe"},
	limitedPeer: {"probe", "peers_late", "peer_trickles"},
}

// checkOneCopy checks that the registry has sent each blob once, unless the host has an excuse.
// responses is how many responses with blobs the host has got from the registry.
func (b burst) checkOneCopy(t *testing.T, r *run, host *machine, responses int64) {
	status, err := host.status(t.Context())
	must(t, err)
	var size int64
	for _, img := range r.images {
		size += img.size()
	}
	var excused int64
	for _, reason := range excuses[b.source] {
		excused += status.OriginBytes[reason]
	}
	limit := size + excused
	for _, p := range b.pods {
		if p.stall > 0 { // a bad response may cost one copy
			limit += p.layers[0]
		}
	}
	if excused > 0 { // the host closes such a response if the peer is faster
		limit += responses * inFlight
	}
	sent := r.registry.blobBytes.Load()
	bypassedPeer := b.source != noPeer && status.BytesIn.Origin > excused
	if sent > limit || bypassedPeer {
		t.Errorf("the registry has sent %.3f copies; the host has read %v", float64(sent)/float64(size), status.OriginBytes)
	}
}

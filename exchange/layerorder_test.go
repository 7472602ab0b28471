package exchange

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// imageRollout is some hosts that get the layers of one image at about the same time.
type imageRollout struct {
	Layers     []int // bytes, the lowest first
	SharedLink bool  // the origin's limit is for all connections together, and not for each
	NoRange    bool  // as in fakeOrigin
	Private    bool  // clients have credentials, and seeds have none
	Hosts      []imageHost
}

type imageHost struct {
	Zone   string
	Seed   bool
	Client imageClient
	Start  time.Duration
}

// imageClient says which layers a client reads, and in which order.
type imageClient string

const (
	readsNothing imageClient = "none"
	readsAll     imageClient = "all at once"
	readsFromTop imageClient = "one at a time, from the top"
	hasLowest    imageClient = "has the lowest layer"
	pausesLowest imageClient = "reads the lowest layer only after the others"
	abortsLowest imageClient = "leaves the lowest layer"
)

// imageReadTime is how long each read of the origin takes: 8 MB/s on a shared link, else 16 MB/s each.
const imageReadTime = 4 * time.Millisecond

func drawImageRollout(seed uint64) imageRollout {
	r := rand.New(rand.NewPCG(seed, 1))
	ro := imageRollout{SharedLink: r.IntN(4) > 0, NoRange: r.IntN(8) == 0, Private: r.IntN(4) == 0}
	for range 2 + r.IntN(3) {
		ro.Layers = append(ro.Layers, oneOf(r, 100<<10, 5<<20, 5<<20, 9<<20, 17<<20)+r.IntN(1000))
	}
	if r.IntN(2) == 0 {
		ro.Hosts = append(ro.Hosts, imageHost{Zone: "east", Seed: true, Client: readsNothing})
	}
	spread := oneOf(r, 1, 1, 1000)
	for range 1 + r.IntN(3) {
		ro.Hosts = append(ro.Hosts, imageHost{
			Zone:   oneOf(r, "east", "east", "east", "west"),
			Client: oneOf(r, readsAll, readsAll, readsAll, readsFromTop, hasLowest, pausesLowest, abortsLowest),
			Start:  time.Duration(r.IntN(spread)) * time.Millisecond,
		})
	}
	return ro
}

// TestOrderOfLayersMakesNoClientLate plays each drawn rollout twice: with the positions of the layers, and
// without. Whichever layers a client reads, the order may cost it only one wait of a layer, and the
// origin no second copy.
func TestOrderOfLayersMakesNoClientLate(t *testing.T) {
	testkit.Long(t)
	playImageRollouts(t, *firstRollout, *rolloutCount/10)
}

func TestSampleOfImageRollouts(t *testing.T) { playImageRollouts(t, firstSample, 1) }

func playImageRollouts(t *testing.T, first, count uint64) {
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			ro := drawImageRollout(seed)
			t.Logf("%+v", ro)
			ro.checkNobodyIsLate(t)
		})
	}
}

func TestHostsOfTwoZonesDoNotWaitForABaseThatTheyHave(t *testing.T) {
	testkit.Long(t)
	for _, zone := range []string{"east", "west"} {
		ro := imageRollout{Layers: []int{33 << 20, 9 << 20}, SharedLink: true, Hosts: []imageHost{
			{Zone: "east", Seed: true, Client: readsNothing},
			{Zone: "east", Client: readsAll},
			{Zone: "west", Client: readsNothing},
			{Zone: zone, Client: hasLowest, Start: time.Second},
		}}
		ro.checkNobodyIsLate(t)
	}
}

func (ro imageRollout) checkNobodyIsLate(t *testing.T) {
	ordered, unordered := ro.play(t, true), ro.play(t, false)
	for i := range ro.Hosts {
		with, without := slices.Max(ordered[i]), slices.Max(unordered[i])
		if with > without+without/10+swarm.MaxLayerWait {
			t.Errorf("host %d: the layers end after %v, and without an order after %v", i, ordered[i], unordered[i])
		}
	}
}

func TestLowestLayerOfAColdImageComesFirst(t *testing.T) {
	testkit.Long(t)
	const size = 17 << 20
	host, seed := imageHost{Client: readsAll}, imageHost{Seed: true, Client: readsNothing}
	for name, ro := range map[string]imageRollout{
		"one host":             {Hosts: []imageHost{host}},
		"a private image":      {Hosts: []imageHost{host, seed}, Private: true},
		"two hosts and a seed": {Hosts: []imageHost{host, host, seed}},
	} {
		t.Run(name, func(t *testing.T) {
			ro.Layers, ro.SharedLink = []int{size, size, size}, true
			ends := ro.play(t, true)[0]
			if ends[0] > slices.Max(ends)/2 {
				t.Errorf("the layers end after %v", ends)
			}
		})
	}
}

// wantedLayer is a layer and the request for it.
type wantedLayer struct {
	fetch.Request
	data []byte
}

// play runs the rollout on a virtual clock, and checks bytes and copies. It returns for each host when
// its client had finished with each layer.
func (ro imageRollout) play(t *testing.T, ordered bool) (ends [][]time.Duration) {
	o := &fakeOrigin{blobs: map[digest.Digest][]byte{}, slow: imageReadTime, noRange: ro.NoRange}
	var layers []wantedLayer
	for i, size := range ro.Layers {
		data, d := content(size, byte(100+i))
		o.blobs[d] = data
		w := want(d, int64(size))
		if ordered {
			w.Position = fetch.Position{Image: 1, Number: uint16(i + 1)}
		}
		if ro.Private {
			o.auth = "Bearer secret"
			w.Authorization = o.auth
			w.From &^= fetch.Seeds
		}
		layers = append(layers, wantedLayer{w, data})
	}
	synctest.Test(t, func(t *testing.T) {
		if ro.SharedLink {
			o.link = make(chan struct{}, 1)
		}
		var configs []nodeConfig
		for _, h := range ro.Hosts {
			configs = append(configs, nodeConfig{origin: o, zone: h.Zone, seed: h.Seed})
		}
		nodes := simulatedMesh(t, configs...)
		ends = make([][]time.Duration, len(nodes))
		var clients sync.WaitGroup
		for i, h := range ro.Hosts {
			clients.Go(func() {
				time.Sleep(h.Start)
				ends[i] = h.Client.get(nodes[i], layers)
			})
		}
		clients.Wait()
		ro.checkCopies(t, o.sent.Load(), nodes)
	})
	return ends
}

// checkCopies allows one copy, and what hosts read to time the origin.
func (ro imageRollout) checkCopies(t *testing.T, sent int64, nodes []*node) {
	var most int64
	for _, size := range ro.Layers {
		most += int64(size)
	}
	for _, n := range nodes {
		most += n.Status().OriginBytes[reasonNames[swarm.TimesOrigin]]
	}
	if sent > most {
		t.Errorf("the origin has sent %d bytes, want at most %d", sent, most)
	}
}

// get reads layers through a node, and returns when it had finished with each.
func (c imageClient) get(n *node, layers []wantedLayer) []time.Duration {
	began := time.Now()
	ends := make([]time.Duration, len(layers))
	read := func(i int) {
		n.mustPull(layers[i].Request, layers[i].data)
		ends[i] = time.Since(began)
	}
	readAtOnce := func(first int) {
		var reads sync.WaitGroup
		for i := first; i < len(layers); i++ {
			reads.Go(func() { read(i) })
		}
		reads.Wait()
	}
	switch c {
	case readsAll:
		readAtOnce(0)
	case readsFromTop:
		for i := range slices.Backward(layers) {
			read(i)
		}
	case hasLowest:
		readAtOnce(1)
	case pausesLowest:
		leave := n.readFirstByte(layers[0].Request)
		defer leave()
		readAtOnce(1)
		read(0)
	case abortsLowest:
		leave := n.readFirstByte(layers[0].Request)
		leave()
		readAtOnce(1)
	}
	return ends
}

// readFirstByte begins to read a whole blob. The reader stays open until leave is called.
func (n *node) readFirstByte(w fetch.Request) (leave func()) {
	h, err := n.Open(n.t.Context(), w)
	if err != nil {
		n.t.Errorf("open: %v", err)
		return func() {}
	}
	r, err := h.Reader(0, -1)
	if err != nil {
		n.t.Errorf("reader: %v", err)
		return func() { h.Close() }
	}
	if _, err := io.ReadFull(r, make([]byte, 1)); err != nil {
		n.t.Errorf("read: %v", err)
	}
	return func() {
		r.Close()
		h.Close()
	}
}

//go:build linux

package worlds

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// world is one case: sources, hosts, and what happens there. It depends on its seed alone.
type world struct {
	seed     uint64
	registry registryKind
	mirror   mirrorKind // of the hosts that have one
	mirrorAt int        // the step in which its fault begins
	private  []string   // repositories that need credentials
	hosts    []host
	steps    []step

	content        map[string]content // of the repositories that are not images
	seedsReadFiles bool               // the server of the files is in files-allow
}

// registryKind also holds for the hub and for the server of the files.
type registryKind string

const (
	healthyRegistry registryKind = "healthy"
	slowRegistry    registryKind = "slow"
	noRanges        registryKind = "without ranges"
	redirects       registryKind = "redirects to a storage"
	storageOfSeed   registryKind = "redirects to a storage that only the seed reaches"
)

type mirrorKind string

const (
	healthyMirror  mirrorKind = "healthy"
	staleMirror    mirrorKind = "stale"    // has an older image under each tag, and nothing else
	damagedMirror  mirrorKind = "damaged"  // has a wrong byte in the first layer of each image
	failingMirror  mirrorKind = "failing"  // responds with 500
	hangingMirror  mirrorKind = "hanging"  // accepts requests and never responds
	hangsOnLayers  mirrorKind = "stuck"    // responds to all requests but those for layers
	stallingMirror mirrorKind = "stalling" // sends half of each response with a layer, and then hangs
	breakingMirror mirrorKind = "breaking" // sends that half, and closes the connection
	downMirror     mirrorKind = "down"     // refuses connections
)

type host struct {
	zone       string
	seed       bool
	cache      int64  // cache-size; 0 is the default, which has room for everything
	diskFull   bool   // less than min-free is free
	smallDisk  bool   // it has room for everything until another program fills it
	mirror     bool   // its runtime lists the world's mirror
	password   string // in the node's own credentials; "" if it has none
	containerd string // a repository whose image is in containerd's content store
	damaged    bool   // containerd's file of the first layer has a wrong byte
}

// roomy reports whether the host can keep all images.
func (h host) roomy() bool { return h.cache == 0 && !h.diskFull }

// step is some pulls that run at the same time. The next step begins when the mesh is idle.
type step struct {
	event   event // happens before the pulls
	eventAt int   // a host
	bad     badResponse
	badAt   int // how many GETs of layers the registry answers properly before the bad one
	pulls   []pull
}

type event string

const (
	noEvent event = ""
	restart event = "restart"
	kill    event = "kill and restart"
)

type badResponse string

const (
	noBadResponse badResponse = ""
	wrongByte     badResponse = "wrong byte"
	wrongContent  badResponse = "wrong content" // every byte
	cutOff        badResponse = "cut off"
	tooShort      badResponse = "too short" // half of the bytes, with a Content-Length that fits
	webPage       badResponse = "web page"
	status500     badResponse = "500"
	status429     badResponse = "429"
)

type pull struct {
	host   int
	client clientKind
	repo   string
	seed   uint64 // for the client's ranges
	// byName is set for a client that has meshd's address in the image's name. Other clients ask as
	// containerd does, and would use the host's mirror without meshd.
	byName bool
	lists  bool // the client of a model asks for the list of its files first
	fill   fill
}

type clientKind string

const (
	whole        clientKind = "whole"
	crane        clientKind = "crane"
	resumed      clientKind = "resumed"   // closes its connection half-way, and asks for the rest
	restOnly     clientKind = "rest only" // has the beginning from an earlier download
	inOrder      clientKind = "ranges in order"
	parallel     clientKind = "parallel ranges"
	scattered    clientKind = "scattered ranges"
	lazy         clientKind = "lazy"
	manifestOnly clientKind = "manifest only"
	leaves       clientKind = "leaves half-way"
	preheatSeeds clientKind = "preheat"
	preheatAll   clientKind = "preheat --scope all"
	pin          clientKind = "pin"
	meshdGet     clientKind = "meshd get"
	stranger     clientKind = "stranger" // lacks the token or the signature
)

// isCommand reports whether the client is a command that brings content onto nodes.
func (k clientKind) isCommand() bool { return k == preheatSeeds || k == preheatAll || k == pin }

// readsRanges reports whether the client puts its layers together from ranges, or parts of them.
func (k clientKind) readsRanges() bool {
	return k == resumed || k == restOnly || k == inOrder || k == parallel || k.readsLittle()
}

// readsLittle reports whether the client picks some ranges out of each layer.
func (k clientKind) readsLittle() bool { return k == scattered || k == lazy }

// readsWhole reports whether the client gets each layer in one response.
func (k clientKind) readsWhole() bool {
	return slices.Contains([]clientKind{whole, crane, meshdGet}, k) || k.isCommand()
}

// dice draws values. A value that is listed twice is twice as likely.
type dice struct{ *rand.Rand }

func oneOf[T any](d dice, values ...T) T { return values[d.IntN(len(values))] }
func (d dice) oneIn(n int) bool          { return d.IntN(n) == 0 }

// imageSeeds is the last of the seeds whose worlds have only images, and no disk that fills up.
const imageSeeds = 40

// draw returns the world of a seed. A world has few repositories, so that its steps meet. It has
// more of them if they compete for small caches.
func draw(seed uint64) world {
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	repos := slices.Sorted(maps.Keys(layerSizes))
	d.Shuffle(len(repos), func(i, j int) { repos[i], repos[j] = repos[j], repos[i] })
	diskFills := seed > imageSeeds && d.IntN(5) < 2
	if diskFills {
		withLargeFirst(d, repos)
	}
	smallCaches := d.oneIn(2)
	if smallCaches {
		repos = repos[:oneOf(d, 1, 2, 3, 4)]
	} else {
		repos = repos[:oneOf(d, 1, 2)]
	}

	w := world{seed: seed, registry: oneOf(d, healthyRegistry, healthyRegistry, healthyRegistry, slowRegistry, noRanges, redirects)}
	for _, repo := range repos {
		if d.oneIn(4) {
			w.private = append(w.private, repo)
		}
	}
	if seed > imageSeeds && !d.oneIn(4) {
		w.drawContent(d, repos)
	}
	w.drawHosts(d, repos, smallCaches)
	publicImages := len(w.private) == 0 && len(w.content) == 0
	roomySeed := w.hosts[0].seed && w.hosts[0].roomy() && !diskFills
	if slices.ContainsFunc(repos, w.isImage) && d.IntN(5) < 2 {
		w.drawMirror(d)
	} else if roomySeed && publicImages && d.oneIn(3) {
		w.registry = storageOfSeed
	}
	steps := 2 + len(repos) + d.IntN(3)
	if diskFills {
		steps /= 3
	}
	for range steps {
		w.steps = append(w.steps, w.drawStep(d, repos))
	}
	if diskFills {
		w.drawFills(d, repos[0])
	}
	return w
}

// drawHosts draws up to three hosts, and perhaps a seed, which is the first.
func (w *world) drawHosts(d dice, repos []string, smallCaches bool) {
	count, seed := oneOf(d, 1, 2, 2, 3), d.oneIn(2)
	if seed {
		count++
	}
	for i := range count {
		h := host{zone: "east", seed: seed && i == 0, password: oneOf(d, "", "", rightPassword, rightPassword, "wrong")}
		if i > 0 && d.oneIn(6) {
			h.zone = "west"
		}
		if smallCaches && !(h.seed && d.oneIn(3)) {
			h.cache = oneOf[int64](d, 0, 5*mib, 10*mib, 16*mib)
			h.diskFull = h.cache == 0 && d.oneIn(3)
		}
		if len(w.private) == 0 {
			h.password = ""
		}
		if !h.seed && d.oneIn(8) {
			h.containerd, h.damaged = oneOf(d, repos...), d.oneIn(2)
		}
		w.hosts = append(w.hosts, h)
	}
}

// drawMirror gives a mirror to all hosts, to the first (the seed, if there is one), or to the last.
func (w *world) drawMirror(d dice) {
	w.mirror = oneOf(d, healthyMirror, staleMirror, staleMirror, damagedMirror, damagedMirror, damagedMirror,
		failingMirror, hangingMirror, hangsOnLayers, stallingMirror, breakingMirror, downMirror)
	if w.mirror != staleMirror && w.mirror != downMirror {
		w.mirrorAt = oneOf(d, 0, 0, 1)
	}
	having := oneOf(d, w.hosts, w.hosts[:1], w.hosts[len(w.hosts)-1:])
	for i := range having {
		having[i].mirror = true
	}
}

func (w *world) drawStep(d dice, repos []string) (s step) {
	if d.oneIn(8) {
		s.event, s.eventAt = oneOf(d, restart, kill), d.IntN(len(w.hosts))
	}
	if d.oneIn(3) {
		s.bad, s.badAt = oneOf(d, wrongByte, wrongByte, wrongContent, wrongContent, cutOff, tooShort, webPage, status500, status429), oneOf(d, 0, 0, 1, 2)
	}
	for count := oneOf(d, 1, 1, 1, 2, 3); len(s.pulls) < count; {
		p := pull{host: d.IntN(len(w.hosts)), repo: oneOf(d, repos...), seed: d.Uint64()}
		p.client = oneOf(d, whole, whole, whole, whole, crane, resumed, restOnly, inOrder, inOrder, parallel, parallel,
			scattered, lazy, lazy, manifestOnly, leaves, preheatSeeds, preheatAll, pin)
		p.byName = p.client == crane || !p.client.isCommand() && d.oneIn(4)
		if !w.isImage(p.repo) {
			p = w.adaptClient(d, p)
		}
		if w.supports(p) {
			s.pulls = append(s.pulls, p)
		}
	}
	return s
}

// supports reports whether the manual says that a pull works in this world.
func (w *world) supports(p pull) bool {
	h, private := w.hosts[p.host], slices.Contains(w.private, p.repo)
	switch {
	case p.client == pin && !h.roomy(): // a pin would fill the cache for good
		return false
	case p.client.isCommand():
		return !private || h.password == rightPassword
	case p.client == crane:
		return !private
	case p.client.readsLittle(): // it needs the storage itself
		return w.registry != storageOfSeed
	}
	return true
}

// targets returns the hosts onto which a pull brings its image.
func (w *world) targets(p pull) (hosts []int) {
	for i := range w.hosts {
		onSeed := p.client == preheatSeeds && w.hosts[0].seed
		if p.client == preheatAll || onSeed && i == 0 || !onSeed && i == p.host {
			hosts = append(hosts, i)
		}
	}
	return hosts
}

// mirrorIn returns how the mirror behaves in a step.
func (w *world) mirrorIn(step int) mirrorKind {
	if step < w.mirrorAt {
		return healthyMirror
	}
	return w.mirror
}

// usesMirror reports whether a pull would go to the mirror without meshd.
func (w *world) usesMirror(p pull) bool {
	publicImage := w.isImage(p.repo) && !slices.Contains(w.private, p.repo)
	return publicImage && w.hosts[p.host].mirror && !p.byName
}

// imageOf returns the image that a pull would get without meshd.
func (w *world) imageOf(p pull, images *catalog) *image {
	if w.usesMirror(p) && w.mirror == staleMirror {
		return images.old[p.repo]
	}
	return images.latest[p.repo]
}

func (w world) String() string {
	lines := []string{fmt.Sprintf("world %d: registry %s, private %v", w.seed, w.registry, w.private)}
	for _, repo := range slices.Sorted(maps.Keys(w.content)) {
		lines = append(lines, fmt.Sprintf("%s: %v", repo, w.content[repo]))
	}
	for i, h := range w.hosts {
		line := fmt.Sprintf("host %d: %s", i+1, h.zone)
		add := func(applies bool, text string) {
			if applies {
				line += ", " + text
			}
		}
		add(h.seed, "seed")
		add(h.seed && w.seedsReadFiles, "reads files for others")
		add(h.cache > 0, fmt.Sprintf("cache of %d MiB", h.cache/mib))
		add(h.diskFull, "full disk")
		add(h.mirror, fmt.Sprintf("%s mirror from step %d on", w.mirror, w.mirrorAt+1))
		add(h.password == rightPassword, "credentials")
		add(h.password != rightPassword && h.password != "", "wrong credentials")
		add(h.containerd != "", "containerd has "+h.containerd)
		add(h.damaged, "damaged there")
		lines = append(lines, line)
	}
	for i, s := range w.steps {
		var parts []string
		if s.event != noEvent {
			parts = append(parts, fmt.Sprintf("%s of host %d", s.event, s.eventAt+1))
		}
		if s.bad != noBadResponse {
			parts = append(parts, fmt.Sprintf("response %d is bad (%s)", s.badAt+1, s.bad))
		}
		for _, p := range s.pulls {
			parts = append(parts, p.String())
		}
		lines = append(lines, fmt.Sprintf("step %d: %s", i+1, strings.Join(parts, "; ")))
	}
	return strings.Join(lines, "\n")
}

func (p pull) String() string {
	how := string(p.client)
	if p.byName {
		how += ", by name"
	}
	if p.lists {
		how += ", lists the files"
	}
	if p.fillsDisk() {
		how += fmt.Sprintf(", the disk fills up after %d bytes and keeps %d free", p.fill.after, p.fill.leaves)
	}
	return fmt.Sprintf("host %d gets %s (%s)", p.host+1, p.repo, how)
}

func TestWorldDependsOnSeedOnly(t *testing.T) {
	for seed := range uint64(1000) {
		if first, second := draw(seed).String(), draw(seed).String(); first != second {
			t.Fatalf("one seed gives two worlds:\n%s\n%s", first, second)
		}
	}
}

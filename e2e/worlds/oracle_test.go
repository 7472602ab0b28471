//go:build linux

package worlds

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	// maxWait is how long a client may wait in all. It is below the nodes' timeouts for a stalled
	// pull, and leaves room for the seconds that a hanging mirror may cost each host.
	maxWait = 12 * time.Second
	// maxQuarantine is how long a node may avoid a peer, until the registry has sent manyWrong bad
	// responses. Then a host that it has misled looks like a liar.
	maxQuarantine = time.Minute
	manyWrong     = 3
)

// fault is a broken promise.
type fault struct {
	step  int
	proof proof
	kind  string
	text  string
}

// proof says whether a busy machine can cause what looks like a fault.
type proof int

const (
	certain proof = iota
	ifRepeated
)

func (f fault) String() string { return fmt.Sprintf("step %d, %s: %s", f.step+1, f.kind, f.text) }

// oracle compares the records of a world with what its clients would have got without meshd.
type oracle struct {
	world
	images  *catalog
	records []record
	faults  []fault

	now int // the step that is being judged
	// unnoticed counts the bad responses of earlier steps that have not cost a try yet.
	unnoticed int
}

func judge(w world, images *catalog, records []record) []fault {
	o := &oracle{world: w, images: images, records: records}
	o.hosts = slices.Clone(w.hosts)
	for i, r := range records {
		o.now = i
		o.noteFullDisks()
		bad := o.badResponses(r)
		o.checkDirectBytes(r, bad+o.unnoticed)
		o.checkReasons(r, bad+o.unnoticed)
		o.checkOneCopy(r)
		o.checkPulls(r, bad)
		if r.busy {
			o.report(ifRepeated, "fetch never ends", "the mesh is still busy a minute after its last client")
		}
		for host := range w.hosts {
			o.checkCache(host, r)
			o.checkNode(host, r)
		}
	}
	return o.faults
}

// noteFullDisks makes a host count as one without room from the step on in which its disk fills
// up.
func (o *oracle) noteFullDisks() {
	for i := range o.hosts {
		if o.steps[o.now].fillsDiskOf(i) {
			o.hosts[i].diskFull = true
		}
	}
}

func (o *oracle) report(p proof, kind, format string, args ...any) {
	text := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
	o.faults = append(o.faults, fault{o.now, p, kind, text})
}

// badResponses returns how many bad responses of a step excuse a try and a copy. A broken mirror
// fails a direct client for ever, so for it the manual counts: a node goes on to the next source.
// That excuses one response for each layer and each host that has the mirror.
func (o *oracle) badResponses(r record) (count int) {
	ofMirror := map[*blob]int{}
	for _, resp := range r.responses {
		if resp.bad && resp.fromMirror {
			ofMirror[resp.layer]++
		} else if resp.bad {
			count++
		}
	}
	for _, n := range ofMirror {
		count += min(n, o.hostsWithMirror())
	}
	return count
}

func (o *oracle) hostsWithMirror() int {
	return len(slices.DeleteFunc(slices.Clone(o.hosts), func(h host) bool { return !h.mirror }))
}

// checkPulls: a client gets the right bytes, soon, and loses at most one try for each bad response.
func (o *oracle) checkPulls(r record, bad int) {
	lost := 0
	for i, p := range o.steps[o.now].pulls {
		got, allowed := r.results[i], bad
		// These are exceptions in docs/known-issues.md and docs/dev/known-issues.md.
		if !p.client.readsWhole() || o.resumesEarlierPull(p) {
			allowed += o.unnoticed
		}
		all := errors.Join(got.failures...)
		if o.readsDamageUnchecked(p) {
			continue
		}
		if errors.Is(all, errWrongRange) {
			allowed = max(allowed, o.badUnverifiedPieces(p))
		}
		wrong := errors.Is(all, errWrongWhole) || errors.Is(all, errWrongRange)
		if wrong && o.readsSpoiledFile(p) {
			continue
		}
		lost = max(lost, len(got.failures))
		switch {
		case errors.Is(all, errWrongWhole), errors.Is(all, errWrongImage):
			o.report(certain, "wrong bytes", "%v: %v", p, all)
		case errors.Is(all, errNotRefused):
			o.report(certain, "stranger served", "%v: %v", p, all)
		case errors.Is(all, errGaveUp):
			o.report(ifRepeated, "pull hangs", "%v: %v", p, all)
		case errors.Is(all, errNoRoom) && o.mayLackRoom(p):
		case !got.done:
			o.report(certain, "pull fails", "%v, %d times: %v", p, len(got.failures), got.failures[len(got.failures)-1])
		case len(got.failures) > allowed:
			o.report(certain, "too many tries", "%v failed %d times after %d bad responses: %v", p, len(got.failures), allowed, all)
		case o.registry == noRanges && p.client.readsRanges(): // a direct client waits for the layer's start too
		case got.waited > maxWait:
			o.report(ifRepeated, "long wait", "%v waited for %v", p, got.waited.Round(time.Second))
		case p.client.isCommand() && len(r.results) == 1:
			o.checkArrived(p, r)
		}
	}
	o.unnoticed = max(0, o.unnoticed+bad-lost)
}

// readsDamageUnchecked reports whether a client gets wrong bytes from its own mirror in responses
// that no digest covers, with or without meshd.
func (o *oracle) readsDamageUnchecked(p pull) bool {
	return p.client.readsRanges() && o.usesMirror(p) && o.mirrorIn(o.now) == damagedMirror
}

// badUnverifiedPieces counts the bad responses for layers of which a client reads a part, and which
// no node has verified since. Each may cost the client one try, also if it has cost others one.
func (o *oracle) badUnverifiedPieces(p pull) (count int) {
	for _, r := range o.records[:o.now+1] {
		for _, resp := range r.responses {
			verified := slices.ContainsFunc(o.records[o.now].before, func(h hostState) bool { return h.complete[resp.layer] })
			if resp.bad && !verified && (p.client.readsLittle() || p.client == restOnly) && o.cost(p, resp.layer) > 0 {
				count++
			}
		}
	}
	return count
}

// readsSpoiledFile reports whether a client reads a file without a digest while its server sends
// wrong bytes. No node can notice that. Later downloads have to get the right bytes.
func (o *oracle) readsSpoiledFile(p pull) bool {
	if !o.content[p.repo].lacksDigest() {
		return false
	}
	hit := slices.ContainsFunc(o.records[o.now].responses, func(resp response) bool { return resp.bad && resp.layer.of.name == p.repo })
	// Another length is another version.
	return hit && slices.Contains([]badResponse{wrongByte, wrongContent, tooShort, webPage}, o.steps[o.now].bad)
}

// resumesEarlierPull reports whether a client of the same host has left a pull of the image.
func (o *oracle) resumesEarlierPull(p pull) bool {
	return slices.ContainsFunc(o.steps[:o.now], func(s step) bool {
		return slices.ContainsFunc(s.pulls, func(q pull) bool {
			return q.host == p.host && q.repo == p.repo && (q.client == leaves || q.client == resumed)
		})
	})
}

// checkArrived: after a preheat or pin that has succeeded, its hosts have the image.
func (o *oracle) checkArrived(p pull, r record) {
	for _, host := range o.targets(p) {
		for _, layer := range o.imageOf(p, o.images).layers {
			if !r.after[host].complete[layer] {
				o.report(certain, "false success", "%v, but host %d lacks %v", p, host+1, layer)
			}
		}
	}
}

// checkNode: no timeout for a stalled pull expires, and no peer is avoided for long.
func (o *oracle) checkNode(host int, r record) {
	before, after := r.before[host], r.after[host]
	for _, reason := range []string{"nothing_comes", "peer_trickles"} {
		if after.OriginBytes[reason] > before.OriginBytes[reason] {
			o.report(ifRepeated, "timeout expired", "host %d has read from the registry for the reason %s", host+1, reason)
		}
	}
	bad := 0
	for _, earlier := range o.records[:o.now+1] {
		bad += len(slices.DeleteFunc(slices.Clone(earlier.responses), func(r response) bool { return !r.bad || r.fromMirror }))
	}
	for _, q := range after.Quarantined {
		left, proof := q.Until.Sub(after.at), ifRepeated
		if slices.Contains(harness.LieVerdicts, q.Why) {
			proof = certain
		}
		if left > maxQuarantine && bad < manyWrong && !slices.Contains(before.Quarantined, q) {
			o.report(proof, "honest host blamed", "host %d avoids a peer for %v: %s", host+1, left.Round(time.Second), q.Why)
		}
	}
}

// mayLackRoom reports whether a preheat needs a host whose cache may be too small. A private image also
// passes through the cache of the host that was asked, because that host has the credentials.
func (o *oracle) mayLackRoom(p pull) bool {
	lacksRoom := func(i int) bool { return !o.hosts[i].roomy() }
	return slices.ContainsFunc(o.targets(p), lacksRoom) || slices.Contains(o.private, p.repo) && lacksRoom(p.host)
}

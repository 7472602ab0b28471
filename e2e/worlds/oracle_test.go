package worlds

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	piece = 512 * kib // of the layers in the catalog; a layer of up to 1 MiB is one piece

	// maxWait is how long a client may wait in all. It is below the nodes' timeouts for a stalled
	// pull, and leaves room for the 3 s that a hanging mirror may cost each host.
	maxWait = 12 * time.Second
	// maxQuarantine is how long a node may avoid a peer. All peers are honest.
	maxQuarantine = time.Minute
	// inFlight is how many bytes of a response may be on their way when its reader closes it.
	inFlight = 2 * mib
)

// fault is a broken promise.
type fault struct {
	step    int
	kind    string
	text    string
	byClock bool // a slow machine may have caused it
}

// oracle compares the records of a world with what its clients would have got without meshd.
type oracle struct {
	world
	images  *catalog
	records []record
	faults  []fault

	now int // the step that is being judged
	// unnoticed counts the bad responses that have not cost a try yet. A wrong byte in a part of a
	// layer shows only when somebody reads that part, or the rest.
	unnoticed int
}

func judge(w world, images *catalog, records []record) []fault {
	o := &oracle{world: w, images: images, records: records}
	for i, r := range records {
		o.now = i
		bad := o.unnoticed + o.badResponses(r)
		o.checkPulls(r, bad)
		o.checkBytes(r, bad)
		for host := range w.hosts {
			o.checkCache(host, r)
			o.checkNode(host, r)
		}
	}
	return o.faults
}

func (o *oracle) report(byClock bool, kind, format string, args ...any) {
	text := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
	o.faults = append(o.faults, fault{o.now, kind, text, byClock})
}

// badResponses returns how many bad responses of a step excuse a try and a copy. A damaged mirror
// fails a direct client for ever. For it the manual counts: a node goes on to the registry. So it
// excuses one response for each host that has it and each layer.
func (o *oracle) badResponses(r record) (count int) {
	ofMirror := map[*blob]int{}
	for _, resp := range r.responses {
		if resp.bad && resp.fromMirror {
			ofMirror[resp.layer]++
		} else if resp.bad {
			count++
		}
	}
	having := len(slices.DeleteFunc(slices.Clone(o.hosts), func(h host) bool { return !h.mirror }))
	for _, n := range ofMirror {
		count += min(n, having)
	}
	return count
}

// checkPulls: a client gets the right bytes, soon, and loses at most one try for each bad response.
func (o *oracle) checkPulls(r record, bad int) {
	lost := 0
	for i, p := range o.steps[o.now].pulls {
		got := r.results[i]
		all := errors.Join(got.failures...)
		lost = max(lost, len(got.failures))
		switch {
		case errors.Is(all, errWrongWhole), errors.Is(all, errWrongImage):
			o.report(false, "wrong bytes", "%v: %v", p, all)
		case errors.Is(all, errGaveUp):
			o.report(true, "pull hangs", "%v: %v", p, all)
		case o.readsDamageUnchecked(p):
		case !got.done:
			o.report(false, "pull fails", "%v, %d times: %v", p, len(got.failures), got.failures[len(got.failures)-1])
		case len(got.failures) > bad:
			o.report(false, "too many tries", "%v failed %d times after %d bad responses: %v", p, len(got.failures), bad, all)
		case got.waited > maxWait:
			o.report(true, "long wait", "%v waited for %v", p, got.waited.Round(time.Second))
		}
	}
	o.unnoticed = max(0, bad-lost)
}

// readsDamageUnchecked reports whether a client gets wrong bytes from its own mirror in responses
// that no digest covers, with or without meshd.
func (o *oracle) readsDamageUnchecked(p pull) bool {
	return p.client.readsRanges() && o.mirrorOf(p.host, p.repo) == damagedMirror
}

// cost returns how many bytes of a layer one try of a pull may take from a source. That is what the
// client reads, but a range costs the pieces that cover it (docs/lazy.md).
func (o *oracle) cost(p pull, layer *blob) int64 {
	if o.imageOf(p, o.images) != layer.of {
		return 0
	}
	var direct int64
	pieces := map[int64]bool{}
	for _, s := range p.spans(layer) {
		if o.registry == noRanges {
			s = span{0, layer.size()}
		}
		direct += s.end - s.start
		for i := s.start / piece; i*piece < s.end; i++ {
			pieces[i] = true
		}
	}
	if direct > 0 && layer.size() <= mib {
		return max(direct, layer.size())
	}
	return max(direct, min(int64(len(pieces))*piece, layer.size()))
}

// checkBytes: the sources send no more than without meshd, and every byte beyond one copy has a
// reason in the metrics.
func (o *oracle) checkBytes(r record, bad int) {
	var races, explained, extra, largest int64
	for i, h := range r.after {
		for reason, n := range h.OriginBytes {
			n -= r.before[i].OriginBytes[reason]
			if reason != "first_copy" {
				explained += n
			}
			if reason == "probe" || reason == "peers_late" { // docs/mesh.md, "When peers are slow"
				races += n
			}
		}
	}
	sent, ofRegistry := bytesSent(r.responses)
	for _, layer := range slices.SortedFunc(maps.Keys(sent), func(a, b *blob) int { return strings.Compare(a.name, b.name) }) {
		excused := int64(bad)*layer.size() + races
		direct, directOfRegistry := excused, excused
		for i, p := range o.steps[o.now].pulls {
			// checkPulls judges the number of tries.
			cost := o.cost(p, layer) * int64(len(o.targets(p))*(1+len(r.results[i].failures)))
			direct += cost
			if m := o.mirrorOf(p.host, p.repo); m != healthyMirror && m != staleMirror || p.client.isCommand() {
				directOfRegistry += cost
			}
		}
		if sent[layer] > direct {
			o.report(false, "more bytes than without meshd", "the sources sent %d bytes of %v (%d bytes), want at most %d", sent[layer], layer, layer.size(), direct)
		} else if ofRegistry[layer] > directOfRegistry {
			o.report(false, "mirror passed over", "the registry sent %d bytes of %v, want at most %d", ofRegistry[layer], layer, directOfRegistry)
		}
		if largest = max(largest, layer.size()); o.meshHas(layer, r) {
			extra += sent[layer]
		} else {
			extra += max(0, sent[layer]-layer.size())
		}
	}
	if extra > explained+int64(bad)*largest {
		o.report(false, "copy without a reason", "the sources sent %d bytes beyond one copy, and the metrics explain %d", extra, explained)
	}
}

// bytesSent returns the bytes that all sources, and the registry alone, have sent of each layer. It
// leaves out what may have been in flight when a response was closed, for two responses of a layer.
func bytesSent(responses []response) (all, ofRegistry map[*blob]int64) {
	all, ofRegistry = map[*blob]int64{}, map[*blob]int64{}
	closed := map[*blob]int{}
	for _, r := range responses {
		if !r.complete && r.sent > 0 && closed[r.layer] < 2 {
			closed[r.layer]++
			r.sent = max(0, r.sent-inFlight)
		}
		all[r.layer] += r.sent
		if !r.fromMirror {
			ofRegistry[r.layer] += r.sent
		}
	}
	return all, ofRegistry
}

// meshHas reports whether some host had a layer during a whole step.
func (o *oracle) meshHas(layer *blob, r record) bool {
	for i := range o.hosts {
		if r.before[i].complete[layer] && r.after[i].complete[layer] {
			return true
		}
	}
	return false
}

// checkCache: a cache stays within its size, and deletes only what was used least recently, when
// it needs the room (docs/disk.md).
func (o *oracle) checkCache(host int, r record) {
	size := o.hosts[host].cache
	if used := r.after[host].Store.Bytes; size > 0 && used > size {
		o.report(false, "cache too large", "host %d uses %d bytes", host+1, used)
	}
	if o.now == 0 {
		return
	}
	for layer, had := range o.records[o.now-1].after[host].complete {
		if !had || r.after[host].complete[layer] {
			continue
		}
		if needed := o.roomNeededSince(host, o.lastUse(host, layer)); size == 0 || needed < size*9/10 {
			o.report(false, "layer evicted", "host %d has lost %v, although it and all that was used since take %d bytes", host+1, layer, needed)
		}
	}
}

// lastUse returns the last step before this one in which a host has got or served a whole layer.
func (o *oracle) lastUse(host int, layer *blob) int {
	for i := o.now - 1; i > 0; i-- {
		served := slices.ContainsFunc(o.steps[i].pulls, func(p pull) bool { return p.host == host && p.client == whole && o.cost(p, layer) > 0 })
		if served || !o.records[i-1].after[host].complete[layer] {
			return i
		}
	}
	return 0
}

// roomNeededSince returns how much of a host's cache the layers may take that anybody has used from
// a step on. A layer that is larger than the cache takes at most half of it (docs/lazy.md).
func (o *oracle) roomNeededSince(host, first int) (sum int64) {
	h := o.hosts[host]
	for _, layer := range o.images.blobs {
		var fetched, stored int64
		for _, s := range o.steps[first : o.now+1] {
			for _, p := range s.pulls {
				cost := o.cost(p, layer)
				if cost > 0 {
					stored = o.records[o.now-1].after[host].stored[layer]
				}
				if h.seed || slices.Contains(o.targets(p), host) {
					fetched += cost
				}
			}
		}
		if room := min(fetched+stored, layer.size()); layer.size() > h.cache {
			sum += min(room, h.cache/2)
		} else {
			sum += room
		}
	}
	return sum + 64*kib // for manifests
}

// checkNode: no timeout for a stalled pull expires, and no peer is blamed.
func (o *oracle) checkNode(host int, r record) {
	before, after := r.before[host], r.after[host]
	for _, reason := range []string{"nothing_comes", "peer_trickles"} {
		if after.OriginBytes[reason] > before.OriginBytes[reason] {
			o.report(true, "timeout expired", "host %d has read from the registry for the reason %s", host+1, reason)
		}
	}
	for _, q := range after.Quarantined {
		lied, left := slices.Contains(harness.LieVerdicts, q.Why), q.Until.Sub(after.at)
		if (lied || left > maxQuarantine) && !slices.Contains(before.Quarantined, q) {
			o.report(!lied, "honest host blamed", "host %d avoids a peer for %v: %s", host+1, left.Round(time.Second), q.Why)
		}
	}
}

//go:build linux

package worlds

import (
	"cmp"
	"slices"

	"github.com/meshd-project/meshd/internal/byterange"
)

const (
	// piece is the size of a piece of the catalog's layers. A layer of up to 1 MiB is one piece. Each
	// limit has room for one piece more: two readers may ask for it at the same moment.
	piece = 512 * kib
	// inFlight is how many bytes of a layer may be on their way when readers close their responses.
	inFlight = 4 * mib
	// window is how far a node reads ahead of its client in a layer that it cannot store.
	window = 8 * mib
)

// cost returns how many bytes of a layer one try of a pull may take from a source. That is what the
// client reads, but a range costs the pieces that cover it (docs/lazy.md). Bytes that two of its
// ranges have in common are read once more.
func (o *oracle) cost(p pull, layer *blob) int64 {
	if o.imageOf(p, o.images) != layer.of {
		return 0
	}
	var direct, repeated int64
	var got byterange.Set
	pieces := map[int64]bool{}
	for _, s := range p.spans(layer) {
		if o.registry == noRanges {
			s = span{0, layer.size()}
		}
		direct += s.end - s.start
		run := byterange.Run{Off: s.start, End: s.end}
		for _, common := range got.Within(run) {
			repeated += common.End - common.Off
		}
		got.Add(run)
		for i := s.start / piece; i*piece < s.end; i++ {
			pieces[i] = true
		}
	}
	covering, cache := min(int64(len(pieces))*piece, layer.size()), o.hosts[p.host].cache
	switch {
	case p.client.readsLittle() && cache > 0 && layer.size() > cache: // pieces until the room runs out
		if seed := o.hosts[0]; seed.seed { // or that of the seed
			cache = max(cache, cmp.Or(seed.cache, covering))
		}
		return direct + min(covering, cache)
	case p.client == parallel && o.registry != noRanges && cache > 0 && direct > 0: // two ranges may each cost the piece between them
		return direct + int64(len(p.spans(layer))-1)*piece
	case p.client == resumed && o.registry == noRanges: // both requests begin at the layer's start
		return 2 * direct
	case direct > 0 && p.client == resumed && !o.hosts[p.host].roomy():
		return direct + min(layer.size()/2, window)
	case direct > 0 && (layer.size() <= mib || !p.client.readsLittle()): // the whole layer may follow
		return max(direct, layer.size()+repeated)
	}
	return max(direct, covering+repeated)
}

// sent returns how many bytes of a layer the sources have sent in a step, without those that may
// have been in flight. The mirror's count only if withMirror is set.
func (r record) sent(layer *blob, withMirror bool) int64 {
	var complete, closed int64
	for _, resp := range r.responses {
		switch {
		case resp.layer != layer || resp.fromMirror && !withMirror:
		case resp.asked == "bytes=0-0" && !resp.complete: // the check of a link; the rest was in flight
			complete++
		case resp.complete:
			complete += resp.sent
		default:
			closed += resp.sent
		}
	}
	return complete + max(0, closed-inFlight)
}

// layers returns the layers that the sources were asked for in a step.
func (r record) layers() (layers []*blob) {
	for _, resp := range r.responses {
		if !slices.Contains(layers, resp.layer) {
			layers = append(layers, resp.layer)
		}
	}
	return layers
}

// read returns how many bytes the nodes say that they have read in a step for one of the reasons.
func (r record) read(reasons ...string) (sum int64) {
	for i := range r.after {
		for _, reason := range reasons {
			sum += r.after[i].OriginBytes[reason] - r.before[i].OriginBytes[reason]
		}
	}
	return sum
}

// races returns the bytes that nodes have read because their peers were slow
// (docs/slow-pulls.md).
func (r record) races() int64 { return r.read("probe", "peers_late", "zone_late") }

// checkDirectBytes: the sources send no more than without meshd. If all hosts have a healthy mirror,
// as the manual advises, the registry sends nothing that the mirror would have sent.
func (o *oracle) checkDirectBytes(r record, bad int) {
	for _, layer := range r.layers() {
		excused := int64(bad)*layer.size() + r.races() + piece
		direct, ofRegistry := excused, excused
		for i, p := range o.steps[o.now].pulls {
			tries := 1 + len(r.results[i].failures) // checkPulls judges their number
			if o.steps[o.now].fillsDiskOf(p.host) {
				tries++ // the node may evict what it has just fetched (docs/dev/disk.md)
			}
			cost := o.cost(p, layer) * int64(tries*len(o.targets(p)))
			direct += cost
			if !o.usesMirror(p) || o.mirrorIn(o.now) != healthyMirror || o.hostsWithMirror() < len(o.hosts) {
				ofRegistry += cost
			}
		}
		if sent := r.sent(layer, true); sent > direct {
			o.report(ifRepeated, "more bytes than without meshd", "the sources sent %d bytes of %v (%d bytes), want at most %d", sent, layer, layer.size(), direct)
		} else if sent := r.sent(layer, false); sent > ofRegistry {
			o.report(ifRepeated, "mirror passed over", "the registry sent %d bytes of %v, want at most %d", sent, layer, ofRegistry)
		}
	}
}

// checkReasons: every byte beyond one copy has a reason in the metrics, or follows a bad response.
func (o *oracle) checkReasons(r record, bad int) {
	var extra, largest int64
	for _, layer := range r.layers() {
		extra += max(0, r.sent(layer, true)-r.firstCopy(layer)-piece)
		largest = max(largest, layer.size())
	}
	explained := r.races() + r.read("peer_trickles", "nothing_comes", "wrong_bytes", "unverified", "no_room", "passed_on")
	if extra > explained+int64(bad)*largest {
		o.report(ifRepeated, "copy without a reason", "the sources sent %d bytes beyond one copy, and the metrics explain %d", extra, explained)
	}
}

// firstCopy returns how many bytes of a layer may be read in a step because no host has them. That is
// nothing if a host keeps the layer. It is more than the layer if a cache evicts it and needs it again.
func (r record) firstCopy(layer *blob) int64 {
	most := layer.size()
	for i, after := range r.after {
		before := r.before[i]
		evicted := after.evicted[layer] - before.evicted[layer]
		if before.complete[layer] && after.complete[layer] && evicted == 0 {
			return 0
		}
		most = max(most, after.stored[layer]+evicted-before.stored[layer])
	}
	return most
}

// checkOneCopy: a layer that the mesh has room for leaves its source once in all steps together.
// Clients that read little of it may add what they cost, and a pull of the whole layer reads again
// what range clients have left unverified. Later downloads of a file without a digest do the same.
// A bad response costs one copy, and a second if a host suspects another that pulls the layer too.
func (o *oracle) checkOneCopy(r record) {
	for _, layer := range r.layers() {
		if !o.canKeep(layer) {
			continue
		}
		sent, limit := int64(0), layer.size()
		for i, step := range o.records[:o.now+1] {
			sent += step.sent(layer, true)
			spoiled := int64(o.badResponses(step)) * layer.size()
			spoiled = max(spoiled, min(step.read("wrong_bytes"), spoiled*int64(min(2, o.hostsThatPull(i, layer)))))
			limit += spoiled + step.races() + step.read("unverified") + piece
			for j, p := range o.steps[i].pulls {
				if p.client.readsLittle() || o.mayBePassedOn(i, p) {
					limit += o.cost(p, layer) * int64(1+len(step.results[j].failures))
				}
			}
		}
		if sent > limit {
			o.report(ifRepeated, "more than one copy", "the sources have sent %d bytes of %v (%d bytes) so far, want at most %d", sent, layer, layer.size(), limit)
		}
	}
}

// mayBePassedOn reports whether the manual lets a pull get its bytes straight from the source,
// although the mesh has room for them: while its disk fills up (docs/dev/disk.md), for a file
// without a digest that does not fit into its cache, and for some ranges of signed links
// (docs/dev/ranges-and-files.md).
func (o *oracle) mayBePassedOn(step int, p pull) bool {
	if o.steps[step].fillsDiskOf(p.host) {
		return true
	}
	c := o.content[p.repo]
	if c.lacksDigest() && !o.hosts[p.host].roomy() {
		return true
	}
	if c.kind != signedLink || !p.client.readsRanges() {
		return false
	}
	besideWhole := slices.ContainsFunc(o.steps[step].pulls, func(q pull) bool {
		asksForAll := q.client == resumed || q.client == leaves || q.client.readsWhole()
		sameFile := q.host == p.host && q.repo == p.repo
		return asksForAll && sameFile && q != p
	})
	return besideWhole || c.link != lastingLink || !o.hosts[p.host].roomy()
}

// hostsThatPull counts the hosts that read a layer in a step.
func (o *oracle) hostsThatPull(step int, layer *blob) int {
	hosts := map[int]bool{}
	for _, p := range o.steps[step].pulls {
		for _, host := range o.targets(p) {
			if o.cost(p, layer) > 0 {
				hosts[host] = true
			}
		}
	}
	return len(hosts)
}

// canKeep reports whether all hosts have room for a layer, or a seed that may read it has.
func (o *oracle) canKeep(layer *blob) bool {
	first := o.hosts[0]
	allRoomy := !slices.ContainsFunc(o.hosts, func(h host) bool { return !h.roomy() })
	return allRoomy || first.roomy() && o.readsForOthers(first, layer)
}

// readsForOthers reports whether a host is a seed that reads a layer from its source for other
// hosts.
func (o *oracle) readsForOthers(h host, layer *blob) bool {
	public := !slices.Contains(o.private, layer.of.name)
	switch c := o.content[layer.of.name]; {
	case !h.seed:
		return false
	case c.isFile():
		return public && o.seedsReadFiles
	case c.kind == model:
		return public && layer.size() >= largeFile
	}
	return public || h.password == rightPassword
}

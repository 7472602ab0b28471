//go:build linux

package worlds

import "slices"

// checkCache: a cache stays within its size. It deletes a layer that was pulled or preheated only
// when it needs the room for other such layers, and the least recently used first (docs/dev/disk.md).
func (o *oracle) checkCache(host int, r record) {
	size := o.hosts[host].cache
	if used := r.after[host].Store.Bytes; size > 0 && used > size {
		o.report(certain, "cache too large", "host %d uses %d bytes", host+1, used)
	}
	if o.now == 0 || o.steps[o.now].fillsDiskOf(host) {
		return
	}
	for layer, had := range o.records[o.now-1].after[host].complete {
		if !had || r.after[host].complete[layer] {
			continue
		}
		if size == 0 {
			o.report(certain, "layer evicted", "host %d has lost %v", host+1, layer)
		} else if last := o.lastPull(host, layer); last >= 0 && o.roomNeededSince(host, last)+o.roomInUse(host, r) < size*9/10 {
			o.report(certain, "layer evicted", "host %d has lost %v. With all that was used since step %d it takes %d bytes",
				host+1, layer, last+1, o.roomNeededSince(host, last))
		}
	}
}

// lastPull returns the last step in which a layer that a host has was pulled there, or -1 if it is
// only a seed's copy. A node that is killed forgets the uses of the last minute, so then it is the first.
func (o *oracle) lastPull(host int, layer *blob) int {
	last, killed := -1, false
	for i := o.now - 1; i >= 0 && o.records[i].after[host].complete[layer] && (last < 0 || killed); i-- {
		killed = killed || o.steps[i+1].event == kill && o.steps[i+1].eventAt == host
		for j, p := range o.steps[i].pulls {
			if o.records[i].results[j].done && !p.client.readsLittle() && slices.Contains(o.targets(p), host) && o.cost(p, layer) > 0 {
				last = i
			}
		}
	}
	return last
}

// roomNeededSince returns how much of a host's cache the layers may take that anybody has used from
// a step on. A seed's copies, and layers that are larger than the cache, get only what is free.
func (o *oracle) roomNeededSince(host, first int) int64 {
	h, sum := o.hosts[host], int64(64*kib) // for manifests and configs
	for _, layer := range o.images.blobs {
		var fetched, stored int64
		for _, s := range o.steps[first : o.now+1] {
			for _, p := range s.pulls {
				cost := o.cost(p, layer)
				if cost > 0 { // a request of a peer is a use too
					stored = o.records[o.now-1].after[host].stored[layer]
				}
				if o.readsForOthers(h, layer) || slices.Contains(o.targets(p), host) {
					fetched += cost
				}
			}
		}
		most := layer.size()
		if o.content[layer.of.name].lacksDigest() {
			most *= 2 // the first read stays until the second is complete
		}
		if layer.size() <= h.cache && layer != layer.of.config {
			sum += min(fetched+stored, most)
		}
	}
	return sum
}

// roomInUse returns how much of a host's cache may be taken by oversized layers that clients read in
// ranges during this step. Blobs in use stay. That counts only if another layer has needed room meanwhile.
func (o *oracle) roomInUse(host int, r record) int64 {
	h, before, after := o.hosts[host], r.before[host], r.after[host]
	var inUse, added int64
	for _, layer := range o.images.blobs {
		if layer.size() <= h.cache {
			added += after.stored[layer] - before.stored[layer] + after.evicted[layer] - before.evicted[layer]
			continue
		}
		for _, p := range o.steps[o.now].pulls {
			if p.client.readsRanges() && (p.host == host || h.seed) {
				inUse += o.cost(p, layer)
			}
		}
	}
	if added <= 0 {
		return 0
	}
	return inUse
}

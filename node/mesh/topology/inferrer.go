package topology

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Undecided is the zone of nodes that have no configured zone and have not found theirs yet. It is
// not the name of a place.
const Undecided = "default"

const (
	nearRTT       = 3 * time.Millisecond // nodes within this RTT are in the same place
	farRTT        = 2 * nearRTT          // nodes beyond are elsewhere; those between do not count
	foundWindows  = 3                    // windows without a zone to join before a node founds one
	changeWindows = 6                    // windows in a row in which another zone has to be better
	labelFactor   = 2                    // a node changes to a label nearer by this factor
	quorum        = 2                    // if a zone has this many nodes, smaller ones are ignored
)

// The name of an inferred zone is inferredPrefix, the time of its founding, '-', and characters
// derived from the id of the node that founded it.
const (
	inferredPrefix = "auto-"
	foundedLayout  = "060102-150405" // UTC, so that names sort by age
	founderChars   = 6
	clockSlack     = 24 * time.Hour
)

// earliestFounding is the earliest time that the name of an inferred zone may contain. A node
// whose clock shows an earlier time founds no zone.
var earliestFounding = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

// sighting is what this node knows about another node when it evaluates its own zone: the zone in
// which the other node says it is, and the RTT measured to it.
type sighting struct {
	id       peer.ID
	zone     string
	inferred bool
	rtt      time.Duration
}

// zoneInferrer finds out the zone of a node that has none configured, from the members that it sees
// in each window. It neither measures nor changes the node's zone: its caller does. It is not safe
// for concurrent use.
type zoneInferrer struct {
	self peer.ID
	name string // "" = undecided

	waitedWindows    int    // windows in which the node saw members but no zone to join
	candidate        string // a zone that was better than the node's own in the last windows
	candidateWindows int    // in how many windows in a row candidate was better
}

// window chooses the node's zone from what the node sees of other members, and reports whether the
// zone has changed. It is called once per time window (Config.ZoneWindow).
func (z *zoneInferrer) window(now time.Time, seen []sighting) bool {
	list, outside := z.groups(now, seen)
	best := z.bestName(list)
	switch {
	case best == "" && (z.name == "" || outside) && len(seen) > 0:
		z.waitedWindows++
		if best = z.foundZone(now, seen); best == "" {
			return false
		}
	case best == z.name || best == "":
		z.candidate, z.candidateWindows, z.waitedWindows = "", 0, 0
		return false
	case z.name != "":
		if best != z.candidate {
			z.candidate, z.candidateWindows = best, 0
		}
		if z.candidateWindows++; z.candidateWindows < changeWindows {
			return false
		}
	}
	z.name, z.candidate, z.candidateWindows, z.waitedWindows = best, "", 0, 0
	return true
}

// zoneGroup counts the nodes that say that they are in the zone called name: the members that this
// node sees, and this node itself if it is in that zone.
type zoneGroup struct {
	name      string
	nearCount int             // members within nearRTT, including this node
	farCount  int             // members beyond farRTT
	rtts      []time.Duration // of the near members, sorted; empty if this node is alone
}

// isLocal reports whether the zone is in this place, which it is if more of its members are near
// than far. If one near member sufficed, a liar could lead a node, and all that follow it, into
// the zone of another place.
func (f *zoneGroup) isLocal() bool { return len(f.rtts) > f.farCount }

// labelled reports whether an operator chose the name.
func (f *zoneGroup) labelled() bool { return !strings.HasPrefix(f.name, inferredPrefix) }

// median returns the median RTT to the other members. It is 0 if there are none, so that a node
// keeps a label that only it has.
func (f *zoneGroup) median() time.Duration {
	if len(f.rtts) == 0 {
		return 0
	}
	return f.rtts[len(f.rtts)/2]
}

// groups returns the zones of this place, ordered by name. outside is true if the node's own zone
// has more far members than near ones. Then the node has moved, or was misled.
func (z *zoneInferrer) groups(now time.Time, seen []sighting) (list []*zoneGroup, outside bool) {
	byName := make(map[string]*zoneGroup)
	get := func(name string) *zoneGroup {
		if byName[name] == nil {
			byName[name] = &zoneGroup{name: name}
		}
		return byName[name]
	}
	for _, s := range seen {
		switch f := get(s.zone); {
		case s.rtt <= nearRTT:
			f.nearCount++
			f.rtts = append(f.rtts, s.rtt)
		case s.rtt > farRTT:
			f.farCount++
		}
	}
	if z.name != "" {
		own := get(z.name)
		if outside = own.farCount > len(own.rtts); !outside {
			own.nearCount++
		}
	}
	for name, f := range byName {
		if slices.Sort(f.rtts); isZoneName(name, now) && (f.isLocal() || name == z.name && !outside) {
			list = append(list, f)
		}
	}
	slices.SortFunc(list, func(a, b *zoneGroup) int { return cmp.Compare(a.name, b.name) })
	return list, outside
}

// bestName returns the name of the zone that this node should be in, "" if there is none.
func (z *zoneInferrer) bestName(list []*zoneGroup) string {
	total, agreed := 0, false
	for _, f := range list {
		total += f.nearCount
		agreed = agreed || f.nearCount >= quorum
	}
	var best *zoneGroup
	for _, f := range list {
		if total > quorum && agreed && f.nearCount < quorum {
			continue // a liar, or a node that has just moved here
		}
		if best == nil || z.better(f, best) {
			best = f
		}
	}
	if best == nil {
		return ""
	}
	return best.name
}

// better reports whether a ranks before b: labels before inferred names, then the nearest label or
// the oldest inferred name.
func (z *zoneInferrer) better(a, b *zoneGroup) bool {
	switch {
	case a.labelled() != b.labelled():
		return a.labelled()
	case !a.labelled():
		return a.name < b.name
	}
	da, db := a.median(), b.median()
	switch z.name {
	case a.name:
		return da <= labelFactor*db
	case b.name:
		return labelFactor*da < db
	}
	return da < db
}

// foundZone returns a new zone name if this node should found a zone now, else "". After
// foundWindows the undecided node with the least id nearby should. The others do so only if that
// node has not founded a zone in twice that time. A node that already has a zone waits for as many
// windows as before any other change of zone.
func (z *zoneInferrer) foundZone(now time.Time, seen []sighting) string {
	wait := foundWindows
	if z.name != "" {
		wait = changeWindows
	}
	if z.waitedWindows < wait || now.Before(earliestFounding) {
		return ""
	}
	for _, s := range seen {
		if s.rtt <= nearRTT && s.inferred && s.zone == Undecided && s.id < z.self && z.waitedWindows < 2*foundWindows {
			return ""
		}
	}
	sum := sha256.Sum256([]byte(z.self))
	id := strings.ToLower(base32.StdEncoding.EncodeToString(sum[:]))[:founderChars]
	return inferredPrefix + now.UTC().Format(foundedLayout) + "-" + id
}

// isZoneName reports whether a name can be that of a zone. Undecided cannot, nor can an inferred
// name that is malformed or has an impossible date.
func isZoneName(name string, now time.Time) bool {
	if name == Undecided || name == "" {
		return false
	}
	rest, madeUp := strings.CutPrefix(name, inferredPrefix)
	if !madeUp {
		return true
	}
	if len(rest) != len(foundedLayout)+1+founderChars || rest[len(foundedLayout)] != '-' {
		return false
	}
	founded, err := time.Parse(foundedLayout, rest[:len(foundedLayout)])
	return err == nil && !founded.Before(earliestFounding) && !founded.After(now.Add(clockSlack))
}

package content

import (
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
)

const (
	// wholeFrom is the size in bytes from which a range suggests that the client wants all of the
	// content. Such a client resumes a download, or reads several parts at once.
	wholeFrom = 16 << 20
	// linkTimeout is how long the mesh may take to open a range of a signed URL. A peer that reads
	// the whole file in one response may take long to get that far.
	linkTimeout = 5 * time.Second
	// slowRate is the speed in bytes a second that is assumed when the plan checks whether a range
	// can be read before its URL expires.
	slowRate = 1 << 20
)

// facts are what a plan depends on, besides the request.
type facts struct {
	Options
	openEnded  bool  // as in Read
	inParts    bool  // the client gets all of a file in many ranges
	stored     bool  // the content is complete on this disk
	sendsParts bool  // the origin sends several ranges in one response
	link       *Link // nil unless the URL is signed
	noRoom     bool  // the content is a file, and the cache cannot hold all of it
}

// step is one try to get the content.
type step struct {
	via     route
	when    condition
	without fetch.Sources // are taken out of the request
	timeout time.Duration // for opening; 0 means none
}

// route says which source a step opens.
type route uint8

const (
	viaMesh   route = iota
	viaOrigin       // one request for each range
	viaParts        // one request to the origin for all ranges
)

// condition says when a step is taken. It is evaluated only when the step's turn has come.
type condition uint8

const (
	always      condition = iota
	ifOriginUp            // the origin has not just failed
	ifOffered             // peers have all pieces of the ranges
	ifWasteful            // the missing pieces would cost the origin far more than the ranges
	ifLeftRange           // the mesh has left a range to the origin, which has failed
)

// The steps that plans are made of.
var (
	fromMesh        = step{via: viaMesh, without: fetch.Direct}
	fromOrigin      = step{via: viaOrigin}
	elseOrigin      = step{via: viaOrigin, when: ifOriginUp}
	partsIfWasteful = step{via: viaParts, when: ifWasteful}
	// meshIfRoom fails if the pieces would have to be read from the origin, and cannot be kept.
	meshIfRoom = step{via: viaMesh}
	// meshAgain tries the origin once more, and then takes unverified pieces of peers.
	meshAgain = step{via: viaMesh, when: ifLeftRange, without: fetch.Direct}
	// A file without a digest cannot be streamed. Without room for it, a seed would read it in vain.
	meshWithoutSeeds = step{via: viaMesh, without: fetch.Seeds}
	// Seeds are not asked for the range of a link, because they would read the whole file.
	linkFromMesh  = step{via: viaMesh, without: fetch.Direct | fetch.Seeds, timeout: linkTimeout}
	linkIfOffered = step{via: viaMesh, when: ifOffered, without: fetch.Direct | fetch.Seeds, timeout: linkTimeout}
)

// plan returns how much the mesh fetches for a request, and the sources to try.
func plan(q fetch.Request, f facts) (fetch.Extent, []step) {
	extent := extentOf(q, f)
	switch {
	case !q.From.Has(fetch.Peers | fetch.Direct):
		return extent, nil
	case !q.From.Has(fetch.Peers):
		return extent, []step{fromOrigin}
	case !q.From.Has(fetch.Direct):
		return extent, []step{fromMesh}
	case f.noRoom && f.link == nil && store.IsFile(q.Digest):
		return extent, []step{meshWithoutSeeds, elseOrigin}
	case extent == fetch.Whole, f.stored, q.OriginDown:
		return extent, []step{fromMesh, elseOrigin}
	case f.link != nil:
		return extent, stepsForLink(q.First().Len, f)
	}
	return extent, stepsForRanges(q.Ranges, extent, f)
}

func extentOf(q fetch.Request, f facts) fetch.Extent {
	large := q.First().Len >= wholeFrom
	switch {
	case len(q.Ranges) == 0:
		return fetch.Whole
	case f.link != nil: // it may expire before the rest has come
		return fetch.OnlyRanges
	case q.Kind == fetch.Layer && f.RangeRest:
		return fetch.RangesThenPreheat
	case q.Kind == fetch.Layer && !f.openEnded: // lazy pullers name the last byte
		return fetch.OnlyRanges
	case large, f.inParts:
		return fetch.RangesThenRest
	}
	return fetch.OnlyRanges
}

// stepsForRanges leaves ranges to the origin where their pieces would cost it more.
func stepsForRanges(ranges []byterange.Span, extent fetch.Extent, f facts) []step {
	switch {
	case extent != fetch.OnlyRanges, f.Bucket:
	case len(ranges) == 1:
		return []step{meshIfRoom, elseOrigin, meshAgain}
	case f.sendsParts && inOrder(ranges):
		return []step{partsIfWasteful, fromMesh, elseOrigin, meshAgain}
	}
	return []step{fromMesh, elseOrigin, meshAgain}
}

// inOrder reports whether each range begins after the one before. Servers may sort and join others.
func inOrder(ranges []byterange.Span) bool {
	for i := 1; i < len(ranges); i++ {
		if ranges[i].Off < ranges[i-1].Off+ranges[i-1].Len {
			return false
		}
	}
	return true
}

// stepsForLink returns the steps for n bytes of a signed URL. If the mesh fails, the URL has to be
// valid still, so that the origin can be read.
func stepsForLink(n int64, f facts) []step {
	spare := f.link.Lifetime - 2*linkTimeout
	worthKeeping := f.link.Shared && !f.noRoom
	readInTime := !f.link.Busy && spare > time.Duration(n/slowRate)*time.Second
	switch {
	case spare <= 0:
		return []step{fromOrigin}
	case worthKeeping && readInTime:
		return []step{linkFromMesh, fromOrigin}
	}
	return []step{linkIfOffered, fromOrigin}
}

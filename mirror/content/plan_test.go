package content

import (
	"slices"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
)

func TestPlan(t *testing.T) {
	const anywhere = fetch.Mesh | fetch.Direct
	request := func(kind fetch.Kind, ranges ...byterange.Span) fetch.Request {
		return fetch.Request{Kind: kind, Size: 1 << 30, Ranges: ranges, From: anywhere}
	}
	link := func(l Link) facts { return facts{link: &l} }
	var (
		small = byterange.Span{Off: 100, Len: 10}
		large = byterange.Span{Off: 1000, Len: wholeFrom}

		smallOfLayer, largeOfLayer = request(fetch.Layer, small), request(fetch.Layer, large)
		smallOfFile, largeOfFile   = request(fetch.File, small), request(fetch.File, large)

		usual    = []step{fromMesh, elseOrigin}
		inPieces = []step{fromMesh, elseOrigin, meshAgain}
		ifRoom   = []step{meshIfRoom, elseOrigin, meshAgain}
		ifPeers  = []step{linkIfOffered, fromOrigin}
	)
	for name, row := range map[string]struct {
		request fetch.Request
		facts   facts
		extent  fetch.Extent
		steps   []step
	}{
		"layer":                       {request(fetch.Layer), facts{}, fetch.Whole, usual},
		"file":                        {request(fetch.File), facts{}, fetch.Whole, usual},
		"file without room":           {request(fetch.File), facts{noRoom: true}, fetch.Whole, usual},
		"and without a digest":        {fetch.Request{Digest: store.File(nil), From: anywhere}, facts{noRoom: true}, fetch.Whole, []step{meshWithoutSeeds, elseOrigin}},
		"not shared":                  {fetch.Request{From: fetch.Direct}, facts{}, fetch.Whole, []step{fromOrigin}},
		"vouched for":                 {fetch.Request{From: fetch.Peers}, facts{}, fetch.Whole, []step{fromMesh}},
		"no source":                   {fetch.Request{}, facts{}, fetch.Whole, nil},
		"lazy read":                   {smallOfLayer, facts{}, fetch.OnlyRanges, ifRoom},
		"lazy read of a file":         {smallOfFile, facts{}, fetch.OnlyRanges, ifRoom},
		"lazy read of a stored layer": {smallOfLayer, facts{stored: true}, fetch.OnlyRanges, usual},
		"lazy read in an outage":      {fetch.Request{Ranges: smallOfLayer.Ranges, From: anywhere, OriginDown: true}, facts{}, fetch.OnlyRanges, usual},
		"lazy read with a bucket":     {smallOfLayer, facts{Options: Options{Bucket: true}}, fetch.OnlyRanges, inPieces},
		"range-rest":                  {smallOfLayer, facts{Options: Options{RangeRest: true}}, fetch.RangesThenPreheat, inPieces},
		"range-rest and a file":       {smallOfFile, facts{Options: Options{RangeRest: true}}, fetch.OnlyRanges, ifRoom},
		"chunk of a layer":            {largeOfLayer, facts{}, fetch.OnlyRanges, ifRoom},
		"resumed layer":               {largeOfLayer, facts{openEnded: true}, fetch.RangesThenRest, inPieces},
		"end of a layer":              {smallOfLayer, facts{openEnded: true}, fetch.OnlyRanges, ifRoom},
		"chunk of a file":             {largeOfFile, facts{}, fetch.RangesThenRest, inPieces},
		"file in many parts":          {smallOfFile, facts{inParts: true}, fetch.RangesThenRest, inPieces},
		"several ranges":              {request(fetch.Layer, small, large), facts{sendsParts: true}, fetch.OnlyRanges, []step{partsIfWasteful, fromMesh, elseOrigin, meshAgain}},
		"several ranges, unsorted":    {request(fetch.Layer, large, small), facts{sendsParts: true}, fetch.OnlyRanges, inPieces},
		"several ranges, unsupported": {request(fetch.Layer, small, large), facts{}, fetch.OnlyRanges, inPieces},
		"link":                        {largeOfFile, link(Link{Lifetime: time.Hour, Shared: true}), fetch.OnlyRanges, []step{linkFromMesh, fromOrigin}},
		"link for one range":          {smallOfFile, link(Link{Lifetime: time.Hour}), fetch.OnlyRanges, ifPeers},
		"link that is read whole":     {smallOfFile, link(Link{Lifetime: time.Hour, Shared: true, Busy: true}), fetch.OnlyRanges, ifPeers},
		"link without room":           {smallOfFile, facts{link: &Link{Lifetime: time.Hour, Shared: true}, noRoom: true}, fetch.OnlyRanges, ifPeers},
		"link that expires midway":    {largeOfFile, link(Link{Lifetime: 20 * time.Second, Shared: true}), fetch.OnlyRanges, ifPeers},
		"link about to expire":        {smallOfFile, link(Link{Lifetime: 5 * time.Second, Shared: true}), fetch.OnlyRanges, []step{fromOrigin}},
		"link to a stored file":       {smallOfFile, facts{link: &Link{}, stored: true}, fetch.OnlyRanges, usual},
	} {
		extent, steps := plan(row.request, row.facts)
		if extent != row.extent || !slices.Equal(steps, row.steps) {
			t.Errorf("%s: extent %d, steps %+v", name, extent, steps)
		}
	}
}

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// aloneTimeout is how long a command waits for the reason why the node is alone. The node takes 2 s
// at most.
const aloneTimeout = 5 * time.Second

// aloneForUnknownReason is what to say about a node without peers that gives no reason.
const aloneForUnknownReason = "If this host should have peers, `meshd doctor` says why it has none."

// noTroubleFound ends a verdict without trouble. It points to the doctor, because the quick check
// leaves out much.
const noTroubleFound = "A quick check found no trouble. `meshd doctor` checks the rest, such as registries and clients."

// printVerdict prints the first lines of `meshd status`: the size of the mesh, the share of bytes
// from peers, and any trouble.
func printVerdict(w io.Writer, s *api.Status) {
	safetext.Fprintf(w, "%s %s\n", cli.MeshSize(s), peerShareText(s))
	alone := s.Verdict.Alone
	troubles := troublesOf(s)
	switch {
	case isMistake(alone):
		printAlone(w, alone)
	case len(troubles) > 0: // advice on how to get peers would seem to be the remedy
	case s.Peers == 0 && alone == nil:
		fmt.Fprintln(w, aloneForUnknownReason)
	default:
		printAlone(w, alone)
		fmt.Fprintln(w, noTroubleFound)
	}
	for _, t := range troubles {
		safetext.Fprintf(w, "Trouble: %s\n", t)
	}
}

func peerShareText(s *api.Status) string {
	fromPeers := s.BytesIn.Zone + s.BytesIn.OtherZone
	all := fromPeers + s.BytesIn.Origin
	if all == 0 {
		return "No downloads since the node started."
	}
	return fmt.Sprintf("%.0f %% of the bytes came from peers since the node started.", 100*float64(fromPeers)/float64(all))
}

// troublesOf returns the problems in the verdict, and those in other fields of the status.
func troublesOf(s *api.Status) []string {
	troubles := s.Verdict.Trouble
	if s.Lost > 0 {
		troubles = append(troubles, fmt.Sprintf("lost hosts: %d (meshd fleet names them)", s.Lost))
	}
	if s.ZoneProblem != "" {
		troubles = append(troubles, s.ZoneProblem)
	}
	return troubles
}

// isMistake reports whether the node is alone although it should not be. alone is the node's
// reason, nil if it has peers.
func isMistake(alone *doctor.Check) bool { return alone != nil && alone.Level != doctor.OK }

// printAlone prints the doctor's reason why a node is alone. If that may be on purpose, it prints
// only how to get peers.
func printAlone(w io.Writer, alone *doctor.Check) {
	if isMistake(alone) {
		safetext.Fprintf(w, "Trouble: no peer is connected. %s: %s\n", alone.What, alone.Found)
	}
	if alone != nil && alone.Do != "" {
		safetext.Fprintf(w, "-> %s\n", alone.Do)
	}
}

// whyAlone asks the node why no peer is connected, and returns nil if one is.
func (f *adminFlags) whyAlone(ctx context.Context) (alone *doctor.Check, err error) {
	ctx, cancel := context.WithTimeout(ctx, aloneTimeout)
	defer cancel()
	err = f.Do(ctx, http.MethodGet, "/v1/doctor/alone", nil, &alone)
	return alone, err
}

// warnIfAlone warns if the node is alone by mistake. It is for commands that would otherwise seem
// to have reached the mesh.
func (f *adminFlags) warnIfAlone(ctx context.Context, std cli.Streams) {
	if alone, _ := f.whyAlone(ctx); isMistake(alone) { // the command itself reports a node that does not respond
		printAlone(std.Err, alone)
	}
}

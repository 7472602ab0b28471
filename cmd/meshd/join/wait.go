package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

const (
	pollInterval = 100 * time.Millisecond
	// A node usually has a peer within a second. Until it has one, join asks doctor for the reason
	// at this interval.
	doctorInterval = 5 * time.Second
	peerTimeout    = 45 * time.Second
)

var errNoPeer = errors.New("this host has not joined the mesh")

// meshChecks are those of doctor's warnings and failures that are about the connection to the mesh.
type meshChecks []doctor.Check

var meshTopics = []string{"mesh key", "peers", "bootstrap", "allow list", "ports of others", "ports from outside", "trusted seeds"}

func (j *joining) askDoctor(ctx context.Context) (meshChecks, error) {
	var all meshChecks
	err := j.Do(ctx, http.MethodGet, "/v1/doctor", nil, &all)
	return slices.DeleteFunc(all, func(c doctor.Check) bool {
		isProblem := c.Level == doctor.Warn || c.Level == doctor.Fail
		return !isProblem || !slices.Contains(meshTopics, c.What)
	}), err
}

func (m meshChecks) print(u user) { _ = cli.PrintChecks(u.out, m) }

// haveCause reports whether doctor has found why no peer connects, so that waiting will not help.
// The check "peers" only repeats that none is connected.
func (m meshChecks) haveCause() bool {
	return slices.ContainsFunc(m, func(c doctor.Check) bool { return c.Level == doctor.Fail && c.What != "peers" })
}

// waitForPeer returns doctor's checks once the node has a peer, or with an error if it gets none.
func (j *joining) waitForPeer(ctx context.Context) (checks meshChecks, err error) {
	j.user.tell("Waiting for a peer...")
	deadline := time.Now().Add(peerTimeout)
	nextDoctor := time.Now().Add(doctorInterval)
	for sleep.For(ctx, pollInterval) {
		s, err := statusOf(ctx, &j.AdminFlags)
		isLate := time.Now().After(deadline)
		switch {
		case err != nil && isLate:
			return nil, fmt.Errorf("%w: node at %s: %w", errNoPeer, j.AdminAddr, err)
		case err != nil:
		case !j.hasKey(s):
			return nil, fmt.Errorf("%w: the node at %s does not use %s", errNoPeer, j.AdminAddr, j.host.keyFile)
		case j.isInviter(s):
			return nil, nil
		case s.Peers > 0:
			// The node runs one doctor at a time, so after an error the loop asks again.
			checks, err = j.askDoctor(ctx)
			if err == nil || isLate {
				return checks, err
			}
		case isLate || checks.haveCause():
			return checks, errNoPeer
		case time.Now().After(nextDoctor):
			checks, _ = j.askDoctor(ctx)
			nextDoctor = time.Now().Add(doctorInterval)
		}
	}
	return nil, errInterrupted
}

func (j *joining) hasKey(s api.Status) bool {
	id := j.invitation.Key.ID()
	return slices.ContainsFunc(s.MeshKeys, func(k p2p.MeshKey) bool { return k.ID == id })
}

// checkPorts prints the checks of a node that has a peer. It returns an error if a port of this host or
// of the inviting host is closed. Trouble at other hosts must not keep all new hosts out.
func (j *joining) checkPorts(ctx context.Context, checks meshChecks) error {
	checks.print(j.user)
	for _, c := range checks {
		isAtInviter := c.What == "ports of others" && strings.Contains(c.Found, "("+j.invitersIP(ctx)+")")
		if c.Level == doctor.Fail || isAtInviter {
			return errors.New("this host is in the mesh, but a port is closed, so join has set up no client. Open the port, and run join again")
		}
	}
	return nil
}

// invitersIP returns the address by which doctor names the inviting host.
func (j *joining) invitersIP(ctx context.Context) (ip string) {
	var peers []api.Peer
	_ = j.Do(ctx, http.MethodGet, "/v1/peers", nil, &peers) // after an error, the closed port stays a warning
	if i := slices.IndexFunc(peers, func(p api.Peer) bool { return p.PeerID == j.invitation.PeerID }); i >= 0 {
		ip, _, _ = net.SplitHostPort(peers[i].DataAddr)
	}
	return ip
}

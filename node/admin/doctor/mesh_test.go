package doctor

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/reach"
)

// Each cause is one problem, which names it. No check may refer to another that has found nothing wrong.
func TestOneProblemNamesTheCause(t *testing.T) {
	const first = "10.0.0.1:65003"
	refused := errors.New("connection refused")
	otherKey := fmt.Errorf("no member: %w", p2p.ErrOtherKey)
	unreachable := fmt.Errorf("dial: %w", &net.OpError{Op: "dial", Net: "tcp", Addr: &net.TCPAddr{IP: net.ParseIP("2001:db8::1"), Port: 65003}, Err: syscall.ENETUNREACH})
	answer := func(err error) []bootstrap.Answer { return []bootstrap.Answer{{Addr: first, ID: "other", Err: err}} }
	usual := reach.Ports{Control: "65003", Data: "65004"}
	a := otherHost{name: "a (10.0.0.1)", addrs: []string{first}, ports: usual, connected: true}
	seed := a
	seed.seed = true
	with := func(h otherHost, change func(*otherHost)) otherHost { change(&h); return h }
	gone := func(why error) func(*otherHost) {
		return func(h *otherHost) { h.connected, h.gone, h.control, h.data = false, time.Hour, why, why }
	}
	b := with(a, func(h *otherHost) { h.name, h.addrs = "b (10.0.0.2)", []string{"10.0.0.2:65003"} })
	behindNAT := func(h *otherHost) { h.control, h.data, h.unreachable, h.natAt = refused, refused, true, "203.0.113.7" }
	closedData := func(h *otherHost) { h.data = refused }
	for _, row := range []struct {
		name  string
		mesh  mesh
		level Level  // of the problem; OK: there is none
		names string // in the problem, or in some check if there is none
	}{
		{"connected", mesh{connected: 2, known: 3, bootstrap: true, answers: answer(nil)}, OK, "2 connected of 3 known"},
		{"outdated hosts", mesh{connected: 1, known: 1, outdated: []string{"a (v1)"}}, Warn, "another protocol: a (v1)"},
		{"only outdated hosts", mesh{bootstrap: true, answers: answer(nil), outdated: []string{"a (v1)"}}, Warn, "another protocol: a (v1)"},
		{"revoked", mesh{revoked: true, bootstrap: true, answers: answer(nil)}, Fail, "revoked"},
		{"no bootstrap", mesh{}, Warn, "no bootstrap address"},
		{"first node of a mesh", mesh{bootstrap: true}, Warn, "led to no other node yet"},
		{"nobody answers", mesh{bootstrap: true, answers: answer(refused)}, Fail, "connection refused"},
		{"nobody answers any more", mesh{bootstrap: true, known: 1, answers: answer(refused), survey: survey{hosts: []otherHost{with(seed, gone(refused))}}}, Fail, "connection refused"},
		{"bootstrap address without a route", mesh{bootstrap: true, answers: answer(unreachable)}, Fail, "this host has no IPv6 connection"},
		{"members with another IP version", mesh{bootstrap: true, known: 2, otherVersion: differentVersions([]string{"IPv6"}, []string{"IPv4", "IPv4"}), answers: answer(refused)}, Fail, "this node has only IPv6 addresses, the others only IPv4"},
		{"refused by others", mesh{bootstrap: true, answers: answer(nil)}, Fail, "although the bootstrap node answers"},
		{"own allow list", mesh{bootstrap: true, answers: answer(nil), leftOut: []peer.ID{"other"}, allowFile: "allow"}, Fail, "--allow-peers leaves out"},
		{"connected, own allow list", mesh{connected: 1, known: 1, bootstrap: true, answers: answer(nil), leftOut: []peer.ID{"other"}}, Warn, "--allow-peers leaves out"},
		{"clock of the bootstrap node", mesh{bootstrap: true, answers: answer(errors.New("x509: certificate has expired or is not yet valid: ..."))}, Fail, "the clocks of this host and of the bootstrap node differ"},
		{"wrong mesh key", mesh{keyFile: "/key", bootstrap: true, answers: answer(otherKey), survey: survey{hosts: []otherHost{with(seed, gone(otherKey))}}}, Fail, first + " does not have the key in /key"},
		{"wrong mesh key after a restart of others", mesh{survey: survey{hosts: []otherHost{with(a, gone(otherKey))}}}, Fail, "a (10.0.0.1) does not have the key"},
		{"wrong mesh key on a seed", mesh{connected: 1, bootstrap: true, answers: answer(otherKey), survey: survey{hosts: []otherHost{with(seed, gone(otherKey))}, strangers: []string{"10.0.0.1"}}}, Warn, "not the same on a (10.0.0.1), which"},
		{"wrong mesh key on a new host", mesh{connected: 1, survey: survey{strangers: []string{"10.0.0.9"}}}, Warn, "not the same on 10.0.0.9"},
		{"wrong mesh key that was corrected", mesh{connected: 1, survey: survey{hosts: []otherHost{a}, strangers: []string{"10.0.0.1"}}}, OK, "1 connected"},
		{"this host's own key was corrected", mesh{connected: 1, survey: survey{hosts: []otherHost{a}, own: []string{"10.0.0.5:65003"}, strangers: []string{"10.0.0.5"}}}, OK, "1 connected"},
		{"seed that died after its key was corrected", mesh{connected: 1, survey: survey{hosts: []otherHost{with(seed, gone(refused)), b}, strangers: []string{"10.0.0.1"}}}, Warn, "no answer from a (10.0.0.1)"},
		{"dead seed", mesh{connected: 1, bootstrap: true, answers: answer(refused), survey: survey{hosts: []otherHost{with(seed, gone(refused)), b}}}, Warn, "no answer from a (10.0.0.1)"},
		{"host that was switched off", mesh{connected: 1, survey: survey{hosts: []otherHost{with(a, gone(refused)), b}}}, OK, "1 connected"},
		{"closed port of another host", mesh{connected: 2, bootstrap: true, answers: answer(nil), survey: survey{hosts: []otherHost{with(seed, closedData), b}}}, Warn, "TCP port 65004 closed on a (10.0.0.1)"},
		{"closed ports of the bootstrap node", mesh{connected: 2, bootstrap: true, answers: answer(refused), survey: survey{hosts: []otherHost{with(a, func(h *otherHost) { h.control, h.data = refused, refused }), b}}}, Warn, "TCP ports 65003 and 65004 closed on a (10.0.0.1)"},
		{"closed way out", mesh{connected: 2, survey: survey{hosts: []otherHost{with(a, closedData), with(b, closedData)}}}, Fail, "this host cannot connect to TCP port 65004 of any other"},
		{"closed ports of this host", mesh{connected: 2, survey: survey{ports: usual, tests: []test{{by: "a"}, {by: "b"}}}}, Fail, "TCP ports 65003 and 65004 of this host closed to a, b"},
		{"port of this host closed to some", mesh{connected: 2, survey: survey{ports: usual, tests: []test{{by: "a", Answer: reach.Answer{Control: true}}, {by: "b", Answer: reach.Answer{Control: true, Data: true}}}}}, Warn, "TCP port 65004 of this host closed to a"},
		{"other hosts behind NAT", mesh{connected: 2, survey: survey{hosts: []otherHost{with(a, behindNAT), with(b, behindNAT)}}}, Warn, "behind NAT: a (10.0.0.1) at 203.0.113.7"},
		{"host of another mesh at the private address of a member", mesh{connected: 1, survey: survey{hosts: []otherHost{with(with(a, behindNAT), func(h *otherHost) { h.control = otherKey })}}}, Warn, "behind NAT"},
		{"this host behind NAT", mesh{connected: 1, survey: survey{ports: usual, tests: []test{{by: "a", translated: true}}}}, Warn, "this host is behind NAT"},
		{"wrong address set", mesh{connected: 1, advertised: "10.0.0.8", survey: survey{ports: usual, tests: []test{{by: "a", translated: true}}}}, Fail, "--advertise-addr 10.0.0.8"},
		{"vanished host", mesh{connected: 1, survey: survey{hosts: []otherHost{with(a, func(h *otherHost) { h.connected, h.away, h.control = false, time.Minute, refused }), b}}}, Warn, "no answer any more from a"},
	} {
		t.Run(row.name, func(t *testing.T) {
			checks := row.mesh.checks(nil)
			var problems []Check
			levels := map[string]Level{}
			for _, c := range checks {
				levels[c.What] = c.Level
				if c.Level == Warn || c.Level == Fail {
					problems = append(problems, c)
				}
			}
			named := func(c Check) bool { return strings.Contains(c.Found, row.names) }
			if row.level == OK && (len(problems) > 0 || !slices.ContainsFunc(checks, named)) {
				t.Errorf("got %+v, want %q and no problem", checks, row.names)
			}
			if row.level != OK && (len(problems) != 1 || problems[0].Level != row.level || !named(problems[0])) {
				t.Errorf("got %+v, want one problem: %s, %q", problems, row.level, row.names)
			}
			for _, c := range checks {
				if strings.Contains(c.Do, "copy the key") {
					t.Errorf("the host may belong to another mesh: %+v", c)
				}
				for what, level := range levels {
					if strings.Contains(c.Found+c.Do, "see the "+what+" check") && (level == OK || level == Skipped) {
						t.Errorf("%s refers to %s, which is %s", c.What, what, level)
					}
				}
			}
		})
	}
}

package doctor

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

func TestCauseOfBeingAlone(t *testing.T) {
	answer := func(err error) []bootstrap.Answer { return []bootstrap.Answer{{Addr: "10.0.0.1:65003", Err: err}} }
	noName := fmt.Errorf("resolve: %w", &net.DNSError{Err: "no such host", Name: "frist"})
	for _, row := range []struct {
		name         string
		mesh         mesh
		level        Level
		what, advice string
	}{
		{"first node", mesh{}, OK, "peers", "set --bootstrap"},
		{"first node of the package", mesh{canJoin: true}, OK, "peers", "`sudo meshd invite` here"},
		{"bootstrap names only this node", mesh{bootstrap: true}, OK, "peers", "start the other nodes"},
		{"another host tries a wrong key", mesh{survey: survey{strangers: []string{"10.0.0.2"}}}, Warn, "mesh key", "`meshd doctor` there"},
		{"wrong key", mesh{bootstrap: true, keyFile: "/key", answers: answer(p2p.ErrOtherKey)}, Fail, "mesh key", "into /key"},
		{"wrong key of the package", mesh{bootstrap: true, canJoin: true, answers: answer(p2p.ErrOtherKey)}, Fail, "mesh key", "`sudo meshd join` on this one"},
		{"closed port", mesh{bootstrap: true, answers: answer(errors.New("i/o timeout"))}, Fail, "bootstrap", "firewalls"},
		{"unknown name", mesh{bootstrap: true, answers: answer(noName)}, Fail, "bootstrap", "correct the name in"},
		{"first upgraded node", mesh{bootstrap: true, answers: answer(nil), outdated: []string{"a (v1)"}}, Warn, "upgrade", "upgrade all hosts"},
		{"peers have stopped", mesh{known: 1}, Fail, "peers", "start meshd on the other hosts"},
	} {
		t.Run(row.name, func(t *testing.T) {
			got := causeOfBeingAlone(row.mesh.checks(nil))
			if got.Level != row.level || got.What != row.what || !strings.Contains(got.Do, row.advice) {
				t.Errorf("got %+v", got)
			}
		})
	}
}

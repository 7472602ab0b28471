package doctor

import (
	"errors"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/mesh/reach"
)

func TestTroubleSeenByPeers(t *testing.T) {
	open := test{Answer: reach.Answer{Control: true, Data: true}}
	noData := test{Answer: reach.Answer{Control: true}}
	member := otherHost{name: "b", addrs: []string{"10.0.0.2:65003"}, connected: true}
	for _, row := range []struct {
		name   string
		survey survey
		want   string
	}{
		{"healthy", survey{tests: []test{open}}, ""},
		{"nobody has tried", survey{tests: []test{{err: errors.New("timeout")}}}, ""},
		{"closed to one of two", survey{tests: []test{open, noData}}, ""},
		{"closed to all", survey{tests: []test{noData}, ports: reach.Ports{Data: "65004"}}, "TCP port 65004 cannot be reached"},
		{"third host with another key", survey{hosts: []otherHost{member}, strangers: []string{"10.0.0.3"}}, "the mesh key is not the same on 10.0.0.3: run `meshd doctor` there"},
		{"its key has been corrected", survey{hosts: []otherHost{member}, strangers: []string{"10.0.0.2"}}, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got := strings.Join(row.survey.troubles(), "; "); got != row.want {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}

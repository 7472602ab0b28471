package spec

import (
	"reflect"
	"testing"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Files of released versions may set what is a constant today. It has no effect.
func TestFormerFields(t *testing.T) {
	s := Scenario{Swarm: map[string]string{"lease": "5s", "outstanding": "7"}}
	got, err := s.SwarmConfig()
	want := swarm.DefaultConfig()
	want.Outstanding = 7
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
}

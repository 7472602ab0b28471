package swarmtest

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// names has the constants that Describe writes as words.
var names = map[any]string{
	swarm.Fetching: "fetching", swarm.Holding: "holding",
	swarm.ScopeOrigin: "stripes", swarm.ScopeZone: "pieces",
	swarm.ClaimWant: "want", swarm.ClaimHeld: "held", swarm.ClaimDone: "done", swarm.ClaimRelease: "release",
	swarm.GaveUpOrigin: "origin", swarm.GaveUpCorrupt: "corrupt", swarm.GaveUpAbandoned: "abandoned", swarm.GaveUpStore: "store",
}

// Describe returns an action or a message as one line: the name of its type and its fields. It
// leaves out zero values, except for the number of a piece, and what no test looks at.
func Describe(v any) string {
	s := reflect.ValueOf(v)
	words := []string{s.Type().Name()}
	for i := range s.NumField() {
		name := strings.ToLower(s.Type().Field(i).Name)
		isPieceNumber := name == "piece" || name == "first"
		isIgnored := slices.Contains([]string{"digest", "load", "timeout"}, name)
		if isIgnored || s.Field(i).IsZero() && !isPieceNumber {
			continue
		}
		switch x := s.Field(i).Interface().(type) {
		case bool:
			words = append(words, name)
		case swarm.AnnounceState, swarm.Scope, swarm.ClaimState, swarm.GiveUpReason:
			words = append(words, names[x])
		case swarm.Message:
			words = append(words, Describe(x))
		case swarm.Bitmap:
			words = append(words, fmt.Sprintf("%s=%d", name, x.Count()))
		case swarm.Units:
			words = append(words, name+"="+describeRuns(x))
		case []swarm.Units:
			words = append(words, name+"="+describeRuns(x...))
		case []swarm.Denial:
			for _, d := range x {
				words = append(words, "("+Describe(d)+")")
			}
		default:
			words = append(words, fmt.Sprintf("%s=%v", name, x))
		}
	}
	return strings.Join(words, " ")
}

func describeRuns(runs ...swarm.Units) string {
	var out []string
	for _, r := range runs {
		if r.Count == 1 {
			out = append(out, fmt.Sprint(r.First))
		} else {
			out = append(out, fmt.Sprintf("%d-%d", r.First, r.First+r.Count-1))
		}
	}
	return strings.Join(out, ",")
}

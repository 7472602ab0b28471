package doctor

import (
	"strings"
	"testing"
	"time"
)

func TestClockChecks(t *testing.T) {
	ahead := func(seconds ...int) (out []clock) {
		for i, s := range seconds {
			out = append(out, clock{"web-" + string(rune('1'+i)), time.Duration(s) * time.Second})
		}
		return out
	}
	for _, row := range []struct {
		name  string
		peers []clock
		level Level
		found string
	}{
		{"all agree", ahead(0, 2, -1), OK, "agrees with the peers (3 asked)"},
		{"one peer ahead", ahead(0, 7200, 0), Warn, "right here, but the clock of web-2 is 2h ahead"},
		{"two of five behind", ahead(-60, 0, 0, -3600), Warn, "the clock of web-1 is 1m behind, of web-4 is 1h behind"},
		{"this host behind", ahead(7200, 7201, 7200), Fail, "this host's clock is 2h behind most others"},
		{"this host a little ahead", ahead(-30, -30, -30), Warn, "this host's clock is 30s ahead of most others"},
		{"two hosts", ahead(7200), Warn, "the clock of web-1 is 2h ahead of this host's: one of them is wrong"},
	} {
		t.Run(row.name, func(t *testing.T) {
			got := clockChecks(row.peers)
			if len(got) != 1 || got[0].Level != row.level || !strings.Contains(got[0].Found, row.found) || (got[0].Do == "") != (row.level == OK) {
				t.Errorf("got %+v, want %s, %q", got, row.level, row.found)
			}
		})
	}
	if got := clockChecks(nil); got != nil {
		t.Errorf("without peers: %+v", got)
	}
}

package names

import "testing"

func TestChoose(t *testing.T) {
	whole, unattested, none := stock{level: complete}, stock{level: lacksAttestations}, stock{}
	for name, row := range map[string]struct {
		stocks    []stock
		lastGiven bool
		want      int
	}{
		"the newest complete version":         {[]stock{none, whole, whole}, true, 1},
		"Docker needs attestations":           {[]stock{unattested, whole}, false, 1},
		"no version has attestations":         {[]stock{none, unattested, unattested}, true, 1},
		"the commit with the most files":      {[]stock{{parts: 2}, {parts: 8}, {parts: 5}}, true, 1},
		"the newest of two lazy pulls":        {[]stock{none, {parts: 1}, {parts: 1}}, false, 1},
		"the client may have the layers left": {[]stock{{parts: 1}, {parts: 1}}, true, 1},
	} {
		if got := choose(row.stocks, row.lastGiven); got != row.want {
			t.Errorf("%s: chose %d, want %d", name, got, row.want)
		}
	}
}

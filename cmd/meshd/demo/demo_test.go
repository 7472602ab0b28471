package demo

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/netsim/testbed"
)

func TestLayerSizes(t *testing.T) {
	for _, n := range []int{1, 2, 5, maxLayers} {
		var sum int64
		for _, s := range layerSizes(64<<20, n) {
			if s < 1 {
				t.Errorf("%d layers: one has %d bytes", n, s)
			}
			sum += s
		}
		if sum > 64<<20+maxLayers || sum < 64<<20-maxLayers {
			t.Errorf("%d layers: %d bytes in all", n, sum)
		}
	}
}

func TestVerdict(t *testing.T) {
	east, west := &testbed.Node{Process: &testbed.Process{Name: "a"}, Zone: "east"}, &testbed.Node{Process: &testbed.Process{Name: "b"}, Zone: "west"}
	good := []result{
		{node: east, took: time.Second, in: testbed.Source{Origin: 100}},
		{node: west, took: time.Second, in: testbed.Source{OtherZone: 100}},
	}
	failed := []result{good[0], {node: west, in: testbed.Source{OtherZone: 100}, err: errors.New("wrong digest")}}
	apart := []result{good[0], good[1], good[1]}
	twice := []result{good[0], {node: west, in: testbed.Source{OtherZone: 100, Origin: 11}}}
	for _, row := range []struct {
		name    string
		results []result
		origin  int64
		want    string // in the error; "" for none
		extra   string // in the explanation; "" for none
	}{
		{"success", good, 100, "", ""},
		{"a single node", good[:1], 100, "", ""},
		{"a wrong digest", failed, 100, "b: wrong digest", ""},
		{"a little more from the registry", good, 102, "", "2.0 % more"},
		{"a little more into a zone", twice, 100, "", "11.0 % more"},
		{"each node reads the registry", good, 200, "2.000 copies to 2 nodes", ""},
		{"each node of a zone imports", apart, 100, "west does not share", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := newReport("image", 100, row.results, row.origin)
			switch err := r.verdict(); {
			case row.want == "" && err != nil:
				t.Errorf("got %v", err)
			case row.want != "" && (err == nil || !strings.Contains(err.Error(), row.want)):
				t.Errorf("got %v, want it to contain %q", err, row.want)
			}
			var out bytes.Buffer
			r.write(&out)
			if s := out.String(); !strings.Contains(s, row.extra) || strings.Contains(s, "busy") != (row.extra != "") {
				t.Errorf("want the explanation %q in\n%s", row.extra, s)
			}
			if (row.want == "b: wrong digest") != strings.Contains(out.String(), "NO") {
				t.Errorf("the table:\n%s", &out)
			}
		})
	}
}

// No two nodes get the same address.
func TestNodesHaveAddressesOfTheirOwn(t *testing.T) {
	nodes, err := newNodes(8)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, n := range nodes {
		for _, addr := range []string{n.Mirror, n.Admin, n.Control, n.Data} {
			if seen[addr] {
				t.Errorf("%s is used twice", addr)
			}
			seen[addr] = true
		}
	}
}

// The table fits into 80 columns, even with two-digit nodes and a pull of more than a minute.
func TestReportFits(t *testing.T) {
	img := &testbed.Image{Size: 999 << 20}
	n := &testbed.Node{Process: &testbed.Process{Name: "node-10"}, Zone: "zone-1", Seed: true}
	x := result{node: n, took: 99 * time.Second, firstByte: 2 * time.Second}
	x.in = testbed.Source{Zone: 800 << 20, OtherZone: 100 << 20, Origin: 99 << 20}
	var out bytes.Buffer
	newReport("image", img.Size, []result{x}, img.Size).write(&out)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for _, line := range lines[:len(lines)-1] { // the last one may wrap
		if len(line) > 80 {
			t.Errorf("%d columns: %s", len(line), line)
		}
	}
}

package spec

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// numbered returns a list of n items, in which # is the number of the item.
func numbered(item string, n int) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(item, "#", fmt.Sprint(i+1))
	}
	return "[" + strings.Join(items, ", ") + "]"
}

func seeds(n int) string { return "sweep: [{field: seed, values: " + numbered("#", n) + "}]\n" }

func TestScenarioThatMultipliesItselfIsRefused(t *testing.T) {
	const oneLayer = "name: x\nlayers: [{size: 1MB}]\n"
	for _, c := range []struct{ name, text, says string }{
		{
			"aliases", "name: x\nzones: [{name: a, hosts: 2}]\nlayers: [&l {size: 1kB, present_in: " + numbered("a", 3000) + "}" + strings.Repeat(", *l", 2000) + "]",
			"the limit is 256 KiB",
		},
		{"sweep of a long file", good + "about: " + strings.Repeat("x", 1000) + "\n" + seeds(maxRuns), "at most 8 MiB in all"},
		{"sweep of many zones", oneLayer + "zones: [{name: a, hosts: 1, count: 1000}]\n" + seeds(1000), "at most 8 MiB in all"},
		{
			"sweep whose later runs are larger",
			good + "sweep: [{field: about, values: [x, " + strings.Repeat("x", 100_000) + "]}, {field: seed, values: " + numbered("#", 100) + "}]",
			"at most 8 MiB in all",
		},
		{"many sweeps", good + "sweep: " + numbered("{field: seed, values: [1]}", maxSwept+1), "101 fields, at most 100"},
		{"long name of a zone", oneLayer + "zones: [{hosts: 1, name: " + strings.Repeat("x", maxName+1) + "}]", "at most 255"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, err := ExpandText("s.yaml", []byte(c.text)); err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("got %.200v, want %q", err, c.says)
			}
		})
	}
}

// The test counts allocated bytes, because time depends on the machine.
func TestCostOfASweepGrowsWithItsRuns(t *testing.T) {
	costOfARun := func(n int) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		runs, err := ExpandText("s.yaml", []byte(good+seeds(n)))
		runtime.ReadMemStats(&after)
		if err != nil || len(runs) != n || runs[n-1].Seed != uint64(n) {
			t.Fatalf("%d runs of %d, %v", len(runs), n, err)
		}
		return (after.TotalAlloc - before.TotalAlloc) / uint64(n)
	}
	few := costOfARun(20)
	for _, n := range []int{500, maxRuns} {
		if many := costOfARun(n); many > 2*few {
			t.Fatalf("one of %d runs takes %d bytes, one of 20 takes %d", n, many, few)
		}
	}
}

func TestAliasFollowsASweptValue(t *testing.T) {
	const text = `name: x
sweep: [{field: "zones[0].hosts", values: [&first 3, 4]}]
zones: [{name: a, hosts: &n 2}, {name: b, hosts: *n}, {name: c, hosts: *first}]
layers: [{size: 1MB}]
`
	runs, err := ExpandText("s.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	var got []int
	for _, s := range runs {
		for _, z := range s.Zones {
			got = append(got, z.Hosts)
		}
	}
	if fmt.Sprint(got) != "[3 3 3 4 4 3]" {
		t.Errorf("hosts of the zones: %v", got)
	}
}

package spec

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const good = `name: x
zones:
  - {name: a, hosts: 2}
layers:
  - {size: 1MiB}
`

const two = `name: x
zones:
  - {name: a, hosts: 2}
  - {name: b, hosts: 2}
layers:
  - {size: 1MiB}
`

func TestParseErrorsNameLineAndField(t *testing.T) {
	for _, tc := range []struct {
		name, text  string
		line        int
		field, says string
	}{
		{"empty", "", 0, "", "is empty"},
		{"only a comment", "# nothing\n", 0, "", "is empty"},
		{"not YAML", "name: [\n", 0, "", "line"},
		{"code fence", "```yaml\n" + good + "```\n", 1, "", "code fence"},
		{"end of a code fence", good + "```\n", 6, "", "code fence"},
		{"no-break space after a key", strings.Replace(good, "name: x", "name:\u00a0x", 1), 1, "", "no-break space"},
		{"no-break space in a mapping", strings.Replace(good, ", hosts", ",\u00a0hosts", 1), 3, "zones[0].\u00a0hosts", "no-break space"},
		{"no-break space in a comment", good + "sped: 1 #\u00a0\n", 6, "sped", "known are"},
		{"tab", "name: x\nzones:\n\t- {name: a}\n", 3, "", "begins with a tab"},
		{"cached in an unknown zone", strings.Replace(good, "1MiB", "1MiB, cached: [{zone: b}]", 1), 5, "layers[0].cached[0].zone", `no zone "b"`},
		{"a list", "- 1\n", 1, "", "must be a mapping"},
		{"two documents", good + "---\nname: y\n", 0, "", "more than one document"},
		{"no name", "zones:\n  - {name: a, hosts: 1}\nlayers:\n  - {size: 1}\n", 0, "name", "is missing"},
		{"no zones", "name: x\nlayers:\n  - {size: 1}\n", 0, "zones", "is missing"},
		{"no layers", "name: x\nzones:\n  - {name: a, hosts: 1}\n", 0, "layers", "nothing to pull"},
		{"unknown field", good + "sped: 1\n", 6, "sped", "unknown field; known are about"},
		{"unknown nested field", "name: x\nzones:\n  - name: a\n    host: 3\n", 4, "zones[0].host", "must be a mapping"},
		{"unknown field in a list", "name: x\nzones:\n  - name: a\n    hots: 3\n", 4, "zones[0].hots", "unknown field"},
		{"field twice", "name: x\nname: y\n", 2, "name", "given twice"},
		{"rate with an unknown unit", good + "origin:\n  egress: 500baud\n", 7, "origin.egress", "is not a rate"},
		{"more seeds among hosts than hosts", strings.Replace(two, "b, ", "b, seeds_among_hosts: 99, ", 1), 4, "zones[1].seeds_among_hosts", "is more than"},
		{"negative rate", good + "origin:\n  egress: -5MB/s\n", 7, "origin.egress", "at least 0"},
		{"negative number", "name: x\nzones:\n  - name: a\n    hosts: -3\n", 4, "zones[0].hosts", "is negative"},
		{"word for a number", "name: x\nzones:\n  - name: a\n    hosts: many\n", 4, "zones[0].hosts", "not a whole number"},
		{"bad duration", good + "limit: 3\n", 6, "limit", "missing unit"},
		{"share over 100%", good + "warm:\n  - share: 130%\n", 7, "warm[0].share", "more than the whole"},
		{"list for a value", good + "seed: [1]\n", 6, "seed", "must be a single value"},
		{"value for a list", good + "faults: 3\n", 6, "faults", "must be a list"},
		{"same zone twice", "name: x\nzones:\n  - {name: a, hosts: 2}\n  - {name: a, hosts: 2}\nlayers: [{size: 1}]\n", 4, "zones[1].name", "two zones"},
		{"empty zone", "name: x\nzones:\n  - {name: a}\n  - {name: b, hosts: 1}\nlayers: [{size: 1}]\n", 3, "zones[0]", "neither hosts nor seeds"},
		{"unknown origin zone", good + "origin:\n  rtt: 1ms\n  zone: b\n", 8, "origin.zone", `no zone "b"`},
		{"unknown zone of a pair", good + "wan:\n  pairs:\n    - {a: a, b: z}\n", 8, "wan.pairs[0].b", "no other zone"},
		{"unknown arrival", good + "arrivals:\n  - {kind: soon}\n", 7, "arrivals[0].kind", "none of at_once"},
		{"poisson without a rate", good + "arrivals:\n  - {kind: poisson}\n", 7, "arrivals[0].rate", "more than 0"},
		{"rolling without a span", good + "arrivals:\n  - {kind: rolling}\n", 7, "arrivals[0].over", "more than 0"},
		{"two arrivals without a share", good + "arrivals:\n  - {kind: at_once}\n  - {kind: at_once}\n", 8, "arrivals[1].share", "only one"},
		{"arrival of a share and of seeds", good + "arrivals:\n  - {kind: at_once, share: 5%, seeds: true}\n", 7, "arrivals[0]", "not have both"},
		{"processor without a turn", good + "processors: {wait: 1s}\n", 6, "processors.turn", "at least 1ms"},
		{"processor without a rate", good + "processors: {rate: 0/s}\n", 6, "processors.rate", "leave it out"},
		{"fault without a kind", good + "faults:\n  - {at: 1s}\n", 7, "faults[0]", "has 0"},
		{"fault with two kinds", good + "faults:\n  - {at: 1s, kill: 5%, slow: 5%}\n", 7, "faults[0]", "has 2"},
		{"cut without an end", good + "faults:\n  - {at: 1s, cut: a}\n", 7, "faults[0].for", "can never finish"},
		{"unknown lie", good + "liars:\n  - {share: 5%, how: badly}\n", 7, "liars[0].how", "none of corrupt"},
		{"unknown policy field", good + "swarm:\n  outstandin: 3\n", 7, "swarm.outstandin", "unknown field; known are"},
		{"bad policy value", good + "swarm:\n  discover: soon\n", 7, "swarm.discover", "invalid duration"},
		{"empty cells", good + "swarm:\n  cell: 0\n", 7, "swarm.cell", "at least one host"},
		{"field of the node in the policy", good + "swarm: {self: x}\n", 6, "swarm.self", "unknown field"},
		{"sweep without values", good + "sweep:\n  - {field: seed}\n", 7, "sweep[0].values", "is missing"},
		{"sweep of too many runs", good + "sweep:\n  - {field: seed, values: [" + strings.Repeat("1, ", 100) + "1]}\n  - {field: limit, values: [" + strings.Repeat("1s, ", 100) + "1s]}\n", 7, "sweep", "at most"},
		{"sweep with too few other values", good + "sweep:\n  - {field: seed, values: [1, 2], with: [{field: limit, values: [1s]}]}\n", 7, "sweep[0].with[0].values", "has 1 values, but the sweep has 2"},
		{"sweep with an unnamed other field", good + "sweep:\n  - {field: seed, values: [1], with: [{values: [1s]}]}\n", 7, "sweep[0].with[0].field", "is missing"},
		{"unknown goal", good + "goals: {last: 1.05}\n", 6, "goals.last", "unknown field; known are complete"},
		{"goal below the bound", good + "goals:\n  last_over_bound: 0.9\n", 7, "goals.last_over_bound", "no system beats the bound"},
		{"goal of zero", good + "goals:\n  duplicates: 0%\n", 7, "goals.duplicates", "leave it out"},
		{"negative goal", good + "goals:\n  origin_copies: -1\n", 7, "goals.origin_copies", "is negative"},
		{"infinite goal", good + "goals:\n  origin_copies: .inf\n", 7, "goals.origin_copies", "not a number of at most"},
		{"goal that is not a number", good + "goals:\n  zone_copies: .nan\n", 7, "goals.zone_copies", "not a number of at most"},
		{"goal in words", good + "goals:\n  complete: perhaps\n", 7, "goals.complete", "not true or false"},
		{"goal without a unit", good + "goals:\n  last_over_bound_plus: 1\n", 7, "goals.last_over_bound_plus", "missing unit"},
		{"registry down", good + "origin: {down: true}\n", 6, "origin.down", "cannot be reached"},
		{"registry without egress", good + "origin:\n  egress: 0/s\n", 7, "origin.egress", "sends nothing"},
		{"pipes into zones closed", two + "wan: {in: 0/s}\n", 7, "wan.in", "nothing comes into zone \"b\""},
		{"pipe into a zone closed", strings.Replace(two, "b, ", "b, in: 0/s, ", 1), 4, "zones[1].in", "nothing comes into"},
		{"pipe out of the registry's zone closed", strings.Replace(two, "a, ", "a, out: 0/s, ", 1), 3, "zones[0].out", "nothing leaves"},
		{"hosts without a downlink", good + "host: {down: 0/s}\n", 6, "host.down", "cannot receive"},
		{"hosts of a zone without a downlink", strings.Replace(two, "b, ", "b, host: {down: 0/s}, ", 1), 4, "zones[1].host.down", "cannot receive"},
		{"seeds without a downlink", strings.Replace(two, "b, ", "b, seeds: 1, ", 1) + "seed_host: {down: 0/s}\n", 7, "seed_host.down", "cannot receive"},
		{"class without a rate", good + "classes:\n  - share: 5%\n    host: {up: 0/s}\n", 8, "classes[0].host.up", "leave it out"},
		{"pair without a rate", two + "wan:\n  pairs:\n    - {a: a, b: b, rate: 0/s}\n", 9, "wan.pairs[0].rate", "leave it out"},
		{"fault with factor 0", good + "faults:\n  - {at: 1s, slow: 5%, factor: 0}\n", 7, "faults[0].factor", "more than 0"},
		{"fault with factor NaN", good + "faults:\n  - {at: 1s, slow: 5%, factor: .nan}\n", 7, "faults[0].factor", "not a number of at most"},
		{"no hosts", "name: x\nzones:\n  - {name: a, seeds: 2}\nlayers: [{size: 1}]\n", 3, "zones", "nobody pulls"},
		{"too many hosts", "name: x\nzones:\n  - {name: a, hosts: 300000}\nlayers: [{size: 1}]\n", 3, "zones", "at most"},
		{"too many zones", "name: x\nzones:\n  - {name: a, hosts: 1, count: 1001}\nlayers: [{size: 1}]\n", 3, "zones", "1001 zones, at most"},
		{"overflowing number of hosts", "name: x\nzones:\n  - {name: a, hosts: 9223372036854775807}\n", 3, "zones[0].hosts", "of at most 1000000000"},
		{"too many layers", "name: x\nzones:\n  - {name: a, hosts: 2}\nlayers: [{size: 1}, {size: 1, count: 10000}]\n", 4, "layers", "10001 layers, at most"},
		{"more pieces than memory", "name: x\nzones:\n  - {name: a, hosts: 100000}\nlayers: [{size: 100GB}]\n", 4, "layers", "pieces on 100000 nodes"},
		{"too many parallel layers", good + "pull: {parallel: 1000000}\n", 6, "pull.parallel", "from 1 to"},
		{"rate too high", good + "host:\n  up: 1e300B/s\n", 7, "host.up", "more than a network carries"},
		{"duration too long", good + "delays:\n  dht: 2000000h\n", 7, "delays.dht", "is more than 1000h"},
		{"arrival after the end", good + "arrivals:\n  - {kind: at_once, at: 2h}\n", 7, "arrivals[0].at", "is not before the limit of 1h"},
		{"arrivals too slow", good + "arrivals:\n  - {kind: poisson, rate: 1e-300}\n", 7, "arrivals[0].rate", "at least"},
		{"churn too fast", good + "churn: {rate: 1e9, until: 1s}\n", 6, "churn.rate", "at most"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := Parse("f.yaml", []byte(tc.text))
			var e *Error
			if !errors.As(err, &e) {
				t.Fatalf("error %v, want an *Error", err)
			}
			if e.Line != tc.line || e.Field != tc.field || !strings.Contains(e.Problem, tc.says) {
				t.Errorf("got line %d, field %q: %s; want line %d, field %q: … %s …", e.Line, e.Field, e.Problem, tc.line, tc.field, tc.says)
			}
		})
	}
}

func TestParseUnits(t *testing.T) {
	s, err := Parse("f.yaml", []byte(`name: x
seed: 7
zones:
  - {name: a, hosts: 2, host: {up: 1Gbit/s}, rtt: 1ms}
  - {name: z, count: 2, hosts: 3, seeds: 1, in: 10MB/s}
layers: [{size: 1.28GB}, {size: 64MiB, count: 3}]
origin: {egress: 4Mbit/s, no_range: true}
warm: [{share: 5%, part: 0.25}]
`))
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Zones[0].Host; got.Up != 125e6 || got.Down != 250e6 {
		t.Errorf("links of zone a = %+v", got)
	}
	if len(s.Zones) != 3 || s.Zones[1].Name != "z1" || s.Zones[2].Name != "z2" || s.Zones[2].In != 10e6 || s.Zones[2].Out != 1.25e9 {
		t.Errorf("zones = %+v", s.Zones)
	}
	if s.Layers[0].Size != 1.28e9 || s.Layers[1].Size != 64<<20 || s.Layers[1].Count != 3 {
		t.Errorf("layers = %+v", s.Layers)
	}
	if s.Origin.Egress != 5e5 || !s.Origin.NoRange || s.Origin.Zone != "a" {
		t.Errorf("origin = %+v", s.Origin)
	}
	if s.Warm[0].Share != 0.05 || s.Warm[0].Part != 0.25 {
		t.Errorf("warm = %+v", s.Warm)
	}
}

func TestExpandSweepsOverAnyField(t *testing.T) {
	file := filepath.Join(t.TempDir(), "s.yaml")
	text := good + "sweep:\n  - {field: \"zones[0].hosts\", values: [2, 4]}\n  - {field: swarm.outstanding, values: [6, 8, 10]}\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	runs, err := Expand(file)
	if err != nil {
		t.Fatal(err)
	}
	if len(runs) != 6 {
		t.Fatalf("%d runs, want 6", len(runs))
	}
	last := runs[5]
	if last.Name != "x zones[0].hosts=4 swarm.outstanding=10" || last.Zones[0].Hosts != 4 || last.Swarm["outstanding"] != "10" {
		t.Errorf("last run is %q with %d hosts, outstanding %q", last.Name, last.Zones[0].Hosts, last.Swarm["outstanding"])
	}
}

func TestCaptionSaysInWordsWhatASweepHasSet(t *testing.T) {
	const file = "name: my sites\nzones: [{name: hq, count: 2, hosts: 1}, {name: site, hosts: 1}]\nlayers: [{size: 1MB}]\nfaults: [{kill: 5%}]\n"
	for sweeps, want := range map[string]string{
		``: "",
		`{field: "zones[1].in", values: [50Mbit/s]}`:                                  "link into site: 50 Mbit/s",
		`{field: "layers[0].size", values: [1.5GB]}, {field: wan.rtt, values: [9ms]}`: "size of layer 1: 1.5 GB, round trip between zones: 9 ms",
		`{field: "zones[1].limits.upload", values: [1MB/s]}`:                          "zones site limits upload: 1 MB/s",
		`{field: "faults[0].at", values: [1m30s]}`:                                    "faults 1 at: 1m30s",
		`{field: network.initial_window, values: [1460]}`:                             "network initial window: 1460",
	} {
		runs, err := ExpandText("s.yaml", []byte(file+"sweep: ["+sweeps+"]"))
		if err != nil {
			t.Fatal(err)
		}
		if got := runs[0].Caption(); got.Scenario != "my sites" || got.Variant != want {
			t.Errorf("%s: %+v, want %q", sweeps, got, want)
		}
	}
}

func TestSweepWithTheMostValuesIsTheAxis(t *testing.T) {
	runs, err := ExpandText("s.yaml", []byte(`name: x
zones: [{name: a, hosts: 1}]
layers: [{size: 1MB}]
sweep: [{field: seed, values: [1, 2]}, {field: wan.rtt, values: [9ms, 20ms, 1s]}, {field: pull.parallel, values: [3]}]`))
	if err != nil {
		t.Fatal(err)
	}
	got := runs[0].Caption().Swept
	if got.Field != "round trip between zones" || got.Value != "9 ms" || got.Others != "random seed: 1, layers at a time: 3" {
		t.Errorf("got %+v", got)
	}
}

// A field in the "with" of a sweep changes along with the swept field, but is not part of the
// run's name.
func TestSweepChangesOtherFields(t *testing.T) {
	runs, err := ExpandText("s.yaml", []byte(good+"sweep:\n  - field: seed\n    values: [3, 4]\n    with: [{field: goals.origin_copies, values: [1.5, 2]}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	if len(runs) != 2 || runs[0].Goals.OriginCopies != 1.5 || runs[1].Goals.OriginCopies != 2 || runs[1].Seed != 4 || runs[1].Name != "x seed=4" {
		t.Errorf("%d runs, the first %q with %+v", len(runs), runs[0].Name, runs[0].Goals)
	}
}

// An error about a swept value names the line of the value.
func TestSweepOverBadValues(t *testing.T) {
	var e *Error
	_, err := ExpandText("s.yaml", []byte(good+"sweep:\n  - field: origin.egress\n    values:\n      - 5MB/s\n      - fast\n"))
	if !errors.As(err, &e) || e.Line != 10 || e.Field != "origin.egress" {
		t.Errorf("error = %v", err)
	}
}

func TestSweepOverUnknownField(t *testing.T) {
	file := filepath.Join(t.TempDir(), "s.yaml")
	if err := os.WriteFile(file, []byte(good+"sweep:\n  - {field: \"zones[3].hosts\", values: [2]}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var e *Error
	if _, err := Expand(file); !errors.As(err, &e) || e.Line != 7 || e.Field != "sweep[0].field" {
		t.Errorf("error = %v", err)
	}
}

func FuzzParse(f *testing.F) {
	files, _ := filepath.Glob("scenarios/*.yaml")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Add([]byte("a: &a [*a]\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := Parse("f.yaml", text)
		var e *Error
		if err != nil && !errors.As(err, &e) {
			t.Errorf("error without line and field: %v", err)
		}
		if err == nil && len(s.Zones) == 0 {
			t.Error("no zones and no error")
		}
	})
}

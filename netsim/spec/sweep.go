package spec

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// ExpandText is like Expand, but gets the text of the scenario file; file is only its name in
// errors.
func ExpandText(file string, text []byte) ([]*Scenario, error) {
	root, whole, err := parse(file, text)
	if err != nil {
		return nil, err
	}
	if len(whole.Sweep) == 0 {
		return whole.rolloutRuns(), nil
	}
	e := newExpansion(whole, root)
	sets := combinations(whole.Sweep)
	var runs []*Scenario
	size := 0 // of the runs so far
	for i, set := range sets {
		s, err := e.run(set)
		if err != nil {
			return nil, err
		}
		// The first run tells the size of all, unless the sweep changes the number of zones.
		size += s.size
		if size > maxSweep || i == 0 && s.size*len(sets) > maxSweep {
			return nil, whole.FieldError("sweep", "%d runs of %d bytes each, at most %d MiB in all", len(sets), s.size, maxSweep>>20)
		}
		runs = append(runs, s.rolloutRuns()...)
	}
	return runs, nil
}

// expansion makes the runs of a file with sweeps. The work for one run does not depend on the number
// of runs.
type expansion struct {
	whole  *Scenario        // as the file has it
	root   *yaml.Node       // of the file, without the sweeps
	counts []map[string]int // how often each sweep has each value
	axis   int              // the first sweep with the most different values; pictures show results against it
}

func newExpansion(whole *Scenario, root *yaml.Node) expansion {
	e := expansion{whole: whole, root: &yaml.Node{Kind: yaml.MappingNode, Line: root.Line}}
	for pair := range slices.Chunk(root.Content, 2) {
		if pair[0].Value != "sweep" {
			e.root.Content = append(e.root.Content, pair...)
		}
	}
	for _, sw := range whole.Sweep {
		counts := map[string]int{}
		for _, value := range sw.Values {
			counts[value]++
		}
		e.counts = append(e.counts, counts)
		if len(counts) > len(e.counts[e.axis]) {
			e.axis = len(e.counts) - 1
		}
	}
	return e
}

// run returns the scenario for one result of combinations.
func (e expansion) run(set []int) (*Scenario, error) {
	root := clone(e.root, map[*yaml.Node]*yaml.Node{})
	var variants []variant
	var axis int // index in variants
	for i, v := range set {
		if i == e.axis {
			axis = len(variants)
		}
		sw := e.whole.Sweep[i]
		if err := e.whole.assign(root, fmt.Sprintf("sweep[%d]", i), sw.Field, sw.Values, v); err != nil {
			return nil, err
		}
		variants = append(variants, sweptVariant(root, sw.Field, sw.Values[v]))
		for k, w := range sw.With {
			if e.counts[i][sw.Values[v]] > 1 { // only the fields in With then tell the runs apart
				variants = append(variants, sweptVariant(root, w.Field, w.Values[v]))
			}
			if err := e.whole.assign(root, fmt.Sprintf("sweep[%d].with[%d]", i, k), w.Field, w.Values, v); err != nil {
				return nil, err
			}
		}
	}
	s, err := build(e.whole.file, root)
	if err != nil {
		return nil, err
	}
	s.Sweep = e.whole.Sweep
	s.lines["sweep"] = e.whole.lines["sweep"]
	for i, v := range variants {
		if i == axis {
			s.addAxisVariant(v)
		} else {
			s.addVariant(v)
		}
		s.size += len(v.suffix)
	}
	return s, nil
}

// clone returns a copy of n, whose aliases refer to the copies of their anchors. If an anchor is not
// in n, its aliases are written out. anchors has the copies so far.
func clone(n *yaml.Node, anchors map[*yaml.Node]*yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode && anchors[n.Alias] == nil {
		return clone(n.Alias, map[*yaml.Node]*yaml.Node{})
	}
	c := *n
	if n.Anchor != "" {
		anchors[n] = &c
	}
	c.Alias = anchors[n.Alias]
	c.Content = make([]*yaml.Node, len(n.Content))
	for i, child := range n.Content {
		c.Content[i] = clone(child, anchors)
	}
	return &c
}

// combinations returns all combinations of one value from each sweep, as indices into
// Sweep.Values. Without sweeps it returns a single empty combination.
func combinations(sweeps []Sweep) [][]int {
	sets := [][]int{nil}
	for _, s := range sweeps {
		var next [][]int
		for _, set := range sets {
			for v := range s.Values {
				next = append(next, append(slices.Clone(set), v))
			}
		}
		sets = next
	}
	return sets
}

// assign sets a field in the document root to values[v]. at is the entry of the scenario that has
// the field and the values, such as "sweep[0]". Errors name a line of that entry.
func (s *Scenario) assign(root *yaml.Node, at, field string, values []string, v int) error {
	if err := assign(root, field, values[v], s.lines[fmt.Sprintf("%s.values[%d]", at, v)]); err != nil {
		return s.FieldError(at+".field", "%v", err)
	}
	return nil
}

// assign sets a field of a parsed document to a scalar. It creates missing mappings on the way to
// the field.
func assign(n *yaml.Node, field, value string, line int) error {
	for part := range strings.SplitSeq(field, ".") {
		name, index, indexed := strings.Cut(strings.TrimSuffix(part, "]"), "[")
		if n.Kind != yaml.MappingNode {
			return fmt.Errorf("%q is not in a mapping", part)
		}
		n = child(n, name, line)
		if !indexed {
			continue
		}
		i, err := strconv.Atoi(index)
		if err != nil || n.Kind != yaml.SequenceNode || i < 0 || i >= len(n.Content) {
			return fmt.Errorf("there is no %q", part)
		}
		n = n.Content[i]
	}
	*n = yaml.Node{Kind: yaml.ScalarNode, Value: value, Line: line, Anchor: n.Anchor}
	return nil
}

func child(n *yaml.Node, name string, line int) *yaml.Node {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == name {
			return n.Content[i+1]
		}
	}
	c := &yaml.Node{Kind: yaml.MappingNode, Line: line}
	n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name, Line: line}, c)
	return c
}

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
	first, err := Parse(file, text)
	if err != nil {
		return nil, err
	}
	runs := []*Scenario{}
	for _, set := range combinations(first.Sweep) {
		root, err := parseYAML(file, text)
		if err != nil {
			return nil, err
		}
		var variants []variant
		for i, v := range set {
			sw := first.Sweep[i]
			if err := first.assign(root, fmt.Sprintf("sweep[%d]", i), sw.Field, sw.Values, v); err != nil {
				return nil, err
			}
			variants = append(variants, sweptVariant(root, sw.Field, sw.Values[v]))
			repeated := slices.Contains(slices.Delete(slices.Clone(sw.Values), v, v+1), sw.Values[v])
			for k, w := range sw.With {
				if repeated { // only the fields in With then tell the runs apart
					variants = append(variants, sweptVariant(root, w.Field, w.Values[v]))
				}
				if err := first.assign(root, fmt.Sprintf("sweep[%d].with[%d]", i, k), w.Field, w.Values, v); err != nil {
					return nil, err
				}
			}
		}
		s, err := build(file, root)
		if err != nil {
			return nil, err
		}
		for _, v := range variants {
			s.addVariant(v)
		}
		runs = append(runs, s.rolloutRuns()...)
	}
	return runs, nil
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
	*n = yaml.Node{Kind: yaml.ScalarNode, Value: value, Line: line}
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

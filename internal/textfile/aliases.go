package textfile

import (
	"fmt"

	"go.yaml.in/yaml/v4"
)

// maxRepeated is how many bytes the aliases of a YAML file may repeat in all. The limit of the YAML
// library counts values but not their length, and does not apply to a yaml.Node.
const maxRepeated = 256 << 10

// ErrAliases means that a YAML file would be much larger if its aliases were written out.
var ErrAliases = fmt.Errorf("aliases (*NAME) repeat too much text: the limit is %d KiB in all", maxRepeated>>10)

// YAMLSize returns about how many bytes a YAML document has if its aliases are written out, without
// comments and indentation. It returns ErrAliases if they repeat too much. It follows no alias, so
// call it before anything that does.
func YAMLSize(root *yaml.Node) (int, error) {
	m := measure{anchors: map[*yaml.Node]int{}}
	size := m.sizeOf(root)
	if m.repeated > maxRepeated {
		return 0, ErrAliases
	}
	return size, nil
}

// measure has what YAMLSize has found so far.
type measure struct {
	// anchors has the size of each value with an anchor, once that value has ended. So an alias
	// within its own value counts as empty. Decoders refuse such an alias.
	anchors  map[*yaml.Node]int
	repeated int // bytes
}

func (m *measure) sizeOf(n *yaml.Node) int {
	if m.repeated > maxRepeated { // nested aliases would soon overflow the sums
		return 0
	}
	if n.Kind == yaml.AliasNode {
		m.repeated += m.anchors[n.Alias]
		return max(m.anchors[n.Alias], 1)
	}
	size := len(n.Value) + 1 // with a separator
	for _, child := range n.Content {
		size += m.sizeOf(child)
	}
	if n.Anchor != "" {
		m.anchors[n] = size
	}
	return size
}

// UnmarshalYAML is like yaml.Unmarshal, but refuses what YAMLSize refuses.
func UnmarshalYAML(text []byte, into any) error {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return err
	}
	if _, err := YAMLSize(&doc); err != nil {
		return err
	}
	return yaml.Unmarshal(text, into)
}

package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/meshd-project/meshd/netsim/report"
)

// variant is what tells a run apart from the other runs of its file.
type variant struct {
	suffix string       // of the run's name: " zones[1].in=50Mbit/s"
	words  string       // "link into site: 50 Mbit/s"
	swept  report.Swept // the same words, divided for the picture of a sweep
}

// addVariant adds something that tells the run apart to its name and to its caption.
func (s *Scenario) addVariant(v variant) {
	s.Name += v.suffix
	s.variant.suffix += v.suffix
	s.variant.words = report.Caption{Variant: s.variant.words}.With(v.words).Variant
	s.variant.swept.Others = report.Caption{Variant: s.variant.swept.Others}.With(v.words).Variant
}

// addAxisVariant is like addVariant, for the field against which the picture of a sweep shows results.
func (s *Scenario) addAxisVariant(v variant) {
	v.swept.Others = s.variant.swept.Others
	s.addVariant(v)
	s.variant.swept = v.swept
}

// Caption returns the name of the run in words, for pictures.
func (s *Scenario) Caption() report.Caption {
	name, ok := strings.CutSuffix(s.Name, s.variant.suffix)
	if !ok { // a program has renamed the run
		return report.Caption{Scenario: s.Name}
	}
	return report.Caption{Scenario: name, Variant: s.variant.words, Swept: s.variant.swept}
}

// fieldWords has the words for fields whose names do not say enough. # stands for the name or number of
// the entry in the list.
var fieldWords = map[string]string{
	"seed":                      "random seed",
	"host.up":                   "upload of hosts",
	"host.down":                 "download of hosts",
	"seed_host.up":              "upload of seeds",
	"seed_host.down":            "download of seeds",
	"zones[].count":             "zones like #",
	"zones[].hosts":             "hosts in #",
	"zones[].seeds":             "seeds in #",
	"zones[].seeds_among_hosts": "seeds among the hosts in #",
	"zones[].in":                "link into #",
	"zones[].out":               "link out of #",
	"zones[].rtt":               "round trip within #",
	"zones[].unreachable":       "hosts behind NAT in #",
	"zones[].host.up":           "upload of hosts in #",
	"zones[].host.down":         "download of hosts in #",
	"zones[].seed_host.up":      "upload of seeds in #",
	"zones[].seed_host.down":    "download of seeds in #",
	"wan.in":                    "link into each zone",
	"wan.out":                   "link out of each zone",
	"wan.rtt":                   "round trip between zones",
	"origin.zone":               "zone of the registry",
	"origin.egress":             "link out of the registry",
	"origin.per_connection":     "rate of a connection to the registry",
	"origin.rtt":                "round trip to the registry",
	"layers[].size":             "size of layer #",
	"layers[].count":            "layers like layer #",
	"pull.parallel":             "layers at a time",
	"network.loss":              "packet loss",
}

var (
	listEntry     = regexp.MustCompile(`^(\w+)\[(\d+)\]`)
	numberAndUnit = regexp.MustCompile(`^([\d.]+)([A-Za-z/]+)$`)
	punctuation   = strings.NewReplacer(".", " ", "_", " ", "[", " ", "]", "")
)

// sweptVariant returns the variant in which a sweep has set a field of the document root to a value.
func sweptVariant(root *yaml.Node, field, value string) variant {
	pattern, entry := field, ""
	if m := listEntry.FindStringSubmatch(field); m != nil {
		i, _ := strconv.Atoi(m[2])
		pattern = m[1] + "[]" + field[len(m[0]):]
		entry = cmp.Or(entryName(root, m[1], i), strconv.Itoa(i+1))
	}
	words, known := fieldWords[pattern]
	if !known {
		words = punctuation.Replace(strings.Replace(pattern, "[]", " #", 1))
	}
	swept := report.Swept{Field: strings.Replace(words, "#", entry, 1), Value: numberAndUnit.ReplaceAllString(value, "$1 $2")}
	return variant{
		suffix: fmt.Sprintf(" %s=%s", field, value),
		words:  swept.Field + ": " + swept.Value,
		swept:  swept,
	}
}

// entryName returns the name of entry i in a list of the document root, "" if it has none. It reads the
// document, because a Scenario has several zones for an entry with a count.
func entryName(root *yaml.Node, list string, i int) string {
	entries := lookUp(root, list).Content
	if i >= len(entries) {
		return ""
	}
	return lookUp(entries[i], "name").Value
}

// lookUp returns the value of a key in a mapping, or an empty node.
func lookUp(n *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return &yaml.Node{}
}

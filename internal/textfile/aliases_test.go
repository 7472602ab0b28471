package textfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

func TestAliasesMayRepeatOnlySoMuch(t *testing.T) {
	repeat := func(value string, times int) string {
		return "[&a " + value + strings.Repeat(", *a", times) + "]"
	}
	nested := "a0: &a0 x\n"
	for i := range 100 {
		nested += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for _, c := range []struct {
		name, text string
		want       error
	}{
		{"empty file", "", nil},
		{"long file without aliases", strings.Repeat("x", 2*maxRepeated), nil},
		{"link for each of 1,000 zones", repeat("{up: 250MB/s, down: 250MB/s}", 1000), nil},
		{"at the limit", repeat(strings.Repeat("x", 1023), 256), nil},
		{"once more", repeat(strings.Repeat("x", 1023), 257), ErrAliases},
		{"empty values", repeat("["+strings.Repeat(`"",`, 1000)+"]", 1000), ErrAliases},
		{"merged mappings", "[&a {k: " + strings.Repeat("x", 1000) + "}" + strings.Repeat(", {<<: *a}", 1000) + "]", ErrAliases},
		{"aliases of aliases", nested, ErrAliases},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := UnmarshalYAML([]byte(c.text), new(any)); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

// FuzzYAMLSize compares the size with that of a walk that follows each alias.
func FuzzYAMLSize(f *testing.F) {
	f.Add("a: &a [x, &b {k: v}, *b]\nb: [*a, *b]")
	f.Add("a: &a x\nb: &a [yy]\nc: *a")
	f.Add("&a [*a]")
	f.Fuzz(func(t *testing.T, text string) {
		var doc yaml.Node
		if yaml.Unmarshal([]byte(text), &doc) != nil {
			return
		}
		got, err := YAMLSize(&doc)
		if err != nil || doc.Decode(new(any)) != nil { // a value may contain itself
			return
		}
		if want := writtenOut(&doc); got != want {
			t.Fatalf("size %d, want %d", got, want)
		}
	})
}

func writtenOut(n *yaml.Node) int {
	if n.Kind == yaml.AliasNode {
		return writtenOut(n.Alias)
	}
	size := len(n.Value) + 1
	for _, child := range n.Content {
		size += writtenOut(child)
	}
	return size
}

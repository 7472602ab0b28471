package spec

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/netsim/quantity"
)

// decoder fills a Scenario from YAML. Unlike yaml.Unmarshal it refuses unknown fields and zeros in
// fields with the tag check:"positive", and it records the line of each field, so that a later check
// can name it.
type decoder struct {
	file     string
	lines    map[string]int
	warnings []error
	names    map[reflect.Type][]string // results of fieldNames
}

func (d *decoder) errorAt(n *yaml.Node, field, format string, args ...any) error {
	return &Error{File: d.file, Line: n.Line, Field: field, Problem: fmt.Sprintf(format, args...)}
}

// decode stores the value of the YAML node n in v, converted to the type of v. v must be
// addressable. field is the name of the scenario's field, for errors.
func (d *decoder) decode(n *yaml.Node, v reflect.Value, field string) error {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if field != "" {
		d.lines[field] = n.Line
	}
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		if n.Kind != yaml.ScalarNode {
			return d.errorAt(n, field, "must be a single value")
		}
		if err := u.UnmarshalText([]byte(n.Value)); err != nil {
			return d.errorAt(n, field, "%v", err)
		}
		if _, isRate := u.(*quantity.Rate); isRate {
			d.checkRate(n, field)
		}
		return nil
	}
	switch v.Kind() {
	case reflect.Struct:
		return d.decodeStruct(n, v, field)
	case reflect.Slice:
		return d.decodeList(n, v, field)
	case reflect.Map:
		return d.decodeMap(n, v, field)
	default:
		return d.decodeScalar(n, v, field)
	}
}

// checkRate adds a warning if the author of a rate may have meant bits.
func (d *decoder) checkRate(n *yaml.Node, field string) {
	if warning := units.RateWarning(n.Value); warning != "" {
		d.warnings = append(d.warnings, d.errorAt(n, field, "%s", warning))
	}
}

func (d *decoder) decodeStruct(n *yaml.Node, v reflect.Value, field string) error {
	if n.Kind != yaml.MappingNode {
		return d.errorAt(n, field, "must be a mapping")
	}
	if d.names[v.Type()] == nil {
		d.names[v.Type()] = fieldNames(v.Type())
	}
	names := d.names[v.Type()]
	seen := map[string]bool{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, sub := n.Content[i], joinField(field, n.Content[i].Value)
		at := slices.Index(names, key.Value)
		if at < 0 {
			return d.errorAt(key, sub, "unknown field; known are %s", knownFields(names))
		}
		if seen[key.Value] {
			return d.errorAt(key, sub, "given twice")
		}
		seen[key.Value] = true
		if err := d.decode(n.Content[i+1], v.Field(at), sub); err != nil {
			return err
		}
		if v.Type().Field(at).Tag.Get("check") == "positive" && v.Field(at).IsZero() {
			return d.errorAt(n.Content[i+1], sub, "must be more than 0; leave it out for the default")
		}
	}
	return nil
}

// knownFields returns the fields that a file may set, as text for an error.
func knownFields(names []string) string {
	names = slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(n string) bool { return n == "-" })
	return strings.Join(names, ", ")
}

func (d *decoder) decodeList(n *yaml.Node, v reflect.Value, field string) error {
	if n.Kind != yaml.SequenceNode {
		return d.errorAt(n, field, "must be a list")
	}
	v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
	for i, item := range n.Content {
		if err := d.decode(item, v.Index(i), fmt.Sprintf("%s[%d]", field, i)); err != nil {
			return err
		}
	}
	return nil
}

// decodeMap decodes a mapping of names to scalars. It accepts any name; whether names and values
// make sense is checked later.
func (d *decoder) decodeMap(n *yaml.Node, v reflect.Value, field string) error {
	if n.Kind != yaml.MappingNode {
		return d.errorAt(n, field, "must be a mapping")
	}
	v.Set(reflect.MakeMap(v.Type()))
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, val := n.Content[i], n.Content[i+1]
		if val.Kind != yaml.ScalarNode {
			return d.errorAt(val, joinField(field, key.Value), "must be a single value")
		}
		d.lines[joinField(field, key.Value)] = key.Line
		v.SetMapIndex(reflect.ValueOf(key.Value), reflect.ValueOf(val.Value))
	}
	return nil
}

func (d *decoder) decodeScalar(n *yaml.Node, v reflect.Value, field string) error {
	if n.Kind != yaml.ScalarNode {
		return d.errorAt(n, field, "must be a single value")
	}
	if v.Kind() == reflect.String && n.Tag == "!!str" { // Decode is slow, and lists of names may be long
		v.SetString(n.Value)
		return nil
	}
	if err := n.Decode(v.Addr().Interface()); err != nil {
		return d.errorAt(n, field, "%q is not %s", n.Value, kindName(v.Kind()))
	}
	switch {
	case v.Kind() == reflect.Int && v.Int() < 0, v.Kind() == reflect.Float64 && v.Float() < 0:
		return d.errorAt(n, field, "is negative")
	case v.Kind() == reflect.Int && v.Int() > maxNumber, v.Kind() == reflect.Float64 && !(v.Float() <= maxNumber):
		return d.errorAt(n, field, "is not a number of at most %d", maxNumber)
	}
	return nil
}

// maxNumber is the highest number without a unit that a scenario may have, except for the seed. It
// keeps sums and products from overflowing.
const maxNumber = 1_000_000_000

func kindName(k reflect.Kind) string {
	switch k {
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Uint64:
		return "a whole number"
	case reflect.Float64:
		return "a number"
	}
	return "text"
}

// fieldNames returns the YAML names of a struct's fields in order: the tag, or the Go name in
// snake case.
func fieldNames(t reflect.Type) []string {
	names := make([]string, t.NumField())
	for i := range names {
		f := t.Field(i)
		if names[i] = f.Tag.Get("yaml"); names[i] == "" {
			names[i] = snake(f.Name)
		}
		if !f.IsExported() {
			names[i] = "-"
		}
	}
	return names
}

// snake converts a Go name to snake case: WANOut is wan_out.
func snake(name string) string {
	var b strings.Builder
	for i := range len(name) {
		c := name[i]
		upper := 'A' <= c && c <= 'Z'
		if upper && i > 0 && (!isUpper(name[i-1]) || i+1 < len(name) && !isUpper(name[i+1])) {
			b.WriteByte('_')
		}
		if upper {
			c += 'a' - 'A'
		}
		b.WriteByte(c)
	}
	return b.String()
}

func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }

func joinField(field, name string) string {
	if field == "" {
		return name
	}
	return field + "." + name
}

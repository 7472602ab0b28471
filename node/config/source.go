package config

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// The files of the systemd service, as deploy/meshd.service names them.
const (
	ServiceFile    = "/etc/meshd/meshd.yaml"
	ServiceMeshKey = "/etc/meshd/mesh.key"
	ServiceDataDir = "/var/lib/meshd"
)

// Source says where the settings of a node come from.
//
// Messages in all packages name a setting by its flag, and use it as a noun: "set --bootstrap", not
// "start it with --bootstrap". Where a message leaves the node, Advice or Keys rewords it for an
// operator who edits a file.
type Source struct {
	File       string   // the YAML file, "" if there is none
	Overridden []string // settings that a flag or a variable gives, so that the file cannot change them
}

// UsesServiceFiles reports whether the node reads the settings and the mesh key of the systemd
// service. Those are the files that `meshd join` writes.
func (c *Config) UsesServiceFiles() bool {
	return c.Source.File == ServiceFile && c.P2P.MeshKey == ServiceMeshKey
}

// Keys replaces the flags in a message by their keys in the file: --bootstrap becomes `bootstrap`.
// Other flags stay: those that override the file, and those that are part of a command.
func (s Source) Keys(message string) string {
	text, _ := s.reword(message, "")
	return text
}

// Advice is like Keys, but also names the file once in each line that has a key.
func (s Source) Advice(message string) string {
	lines := strings.Split(message, "\n")
	for i, line := range lines {
		text, placed := s.reword(line, " in "+s.File)
		if text != line && !placed {
			text += " (settings are in " + s.File + ")"
		}
		lines[i] = text
	}
	return strings.Join(lines, "\n")
}

// flagOrVerbatim matches a flag, whose name is the submatch. It also matches the text in which flags
// have to stay: code, a quoted value, and a command of meshd up to the end of its clause.
var flagOrVerbatim = regexp.MustCompile("`[^`]*`" + `|"[^"]*"|(?:^|[ (])meshd:? [^;,()]*|\B--([a-z][a-z0-9-]*)`)

// reword replaces flags by keys. It puts place after the first key that ends a clause, and reports
// whether there was such a key.
func (s Source) reword(message, place string) (text string, placed bool) {
	if s.File == "" {
		return message, false
	}
	var out strings.Builder
	copied := 0 // bytes of message
	for _, at := range flagOrVerbatim.FindAllStringSubmatchIndex(message, -1) {
		start, end := at[0], at[1]
		if at[2] < 0 || !s.isKey(message[at[2]:end]) {
			continue
		}
		out.WriteString(message[copied:start] + "`" + message[at[2]:end] + "`")
		copied = end
		if !placed && endsClause(message[end:]) {
			out.WriteString(place)
			placed = true
		}
	}
	return out.String() + message[copied:], placed
}

// endsClause reports whether a clause ends before rest. A comma in a list of flags ends none.
func endsClause(rest string) bool {
	return rest == "" || strings.ContainsAny(rest[:1], ",;:)") && !strings.HasPrefix(rest, ", --")
}

// isKey reports whether the file decides on the setting with this name.
func (s Source) isKey(name string) bool {
	return slices.Contains(settings, name) && !slices.Contains(s.Overridden, name)
}

// settings are the names of all settings of a node.
var settings = settingsOf(reflect.TypeFor[Config]())

func settingsOf(t reflect.Type) (names []string) {
	for i := range t.NumField() {
		field := t.Field(i)
		if name := field.Tag.Get("name"); name != "" {
			names = append(names, name)
		} else if _, embedded := field.Tag.Lookup("embed"); embedded {
			names = append(names, settingsOf(field.Type)...)
		}
	}
	return names
}

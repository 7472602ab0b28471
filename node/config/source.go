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
// "start it with --bootstrap". The methods reword a message for an operator who edits a file.
// Advice and Keys are only for text that meshd has written. Fault is for a message that may quote a
// user, a registry or another host.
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
	text, _ := s.reword(message, flagOrVerbatim, "")
	return text
}

// Advice is like Keys, but also names the file once.
func (s Source) Advice(message string) string { return s.rewordWithFile(message, flagOrVerbatim) }

// Fault is like Advice, but replaces only a flag with which the message begins.
func (s Source) Fault(message string) string { return s.rewordWithFile(message, leadingFlag) }

// In these patterns, the submatch is a flag.
var (
	leadingFlag = regexp.MustCompile(`^(--[a-z][a-z0-9-]*)`)
	// flagOrVerbatim matches a flag at the start of a word. It also matches the text in which flags
	// have to stay: code, a quoted value, and a command of meshd up to the end of its clause.
	flagOrVerbatim = regexp.MustCompile("`[^`]*`" + `|"(?:[^"\\]|\\.)*"|(?:^|[ (])(?:meshd:? [^;,()]*|(--[a-z][a-z0-9-]*))`)
)

func (s Source) rewordWithFile(message string, flags *regexp.Regexp) string {
	text, placed := s.reword(message, flags, " in "+s.File)
	if text != message && !placed {
		text += " (settings are in " + s.File + ")"
	}
	return text
}

// reword replaces flags by keys. It puts place after the first key that ends a clause, and reports
// whether there was such a key.
func (s Source) reword(message string, flags *regexp.Regexp, place string) (text string, placed bool) {
	if s.File == "" {
		return message, false
	}
	var out strings.Builder
	copied := 0 // bytes of message
	for _, at := range flags.FindAllStringSubmatchIndex(message, -1) {
		start, end := at[2], at[3]
		if start < 0 {
			continue
		}
		name := strings.TrimPrefix(message[start:end], "--")
		if !s.isKey(name) {
			continue
		}
		out.WriteString(message[copied:start] + "`" + name + "`")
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

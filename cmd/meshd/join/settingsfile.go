package join

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/meshd-project/meshd/internal/textfile"
)

// setting is a key of meshd.yaml with its value, which is a string or a list of strings.
type setting struct {
	key   string
	value any
}

// String returns the setting as one line of YAML.
func (s setting) String() string {
	list, isList := s.value.([]string)
	if !isList {
		return s.key + ": " + yamlWord(fmt.Sprint(s.value))
	}
	var words []string
	for _, item := range list {
		words = append(words, yamlWord(item))
	}
	return s.key + ": [" + strings.Join(words, ", ") + "]"
}

// yamlWord puts a word in quotes if YAML would read it as something else, such as a number.
func yamlWord(word string) string {
	var read []any
	if yaml.Unmarshal([]byte("["+word+"]"), &read) == nil && slices.Equal(read, []any{word}) {
		return word
	}
	return fmt.Sprintf("%q", word)
}

// withSettings returns the content of a configuration file with some settings. All comments and the
// lines of other settings stay. If the file has these values already, it returns raw itself.
func withSettings(name string, raw []byte, settings []setting) ([]byte, error) {
	before, err := textfile.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	text := string(before)
	for _, s := range settings {
		if text, err = withSetting(text, s); err != nil {
			return nil, fmt.Errorf("cannot edit %s: %w. Put this into it yourself, and run join again: %s", name, err, s)
		}
	}
	if text == string(before) {
		return raw, nil
	}
	if bytes.Contains(raw, []byte("\r\n")) {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	return []byte(text), nil
}

// withSetting edits the lines of a file, and then checks that nothing but this setting has changed.
func withSetting(text string, s setting) (string, error) {
	want, err := valuesOf(text)
	if err != nil {
		return "", err
	}
	own, err := valuesOf(s.String())
	if err != nil {
		return "", err
	}
	if reflect.DeepEqual(want[s.key], own[s.key]) {
		return text, nil
	}
	want[s.key] = own[s.key]

	text = replaceLines(text, s)
	if got, err := valuesOf(text); err != nil || !reflect.DeepEqual(got, want) {
		return "", errors.New("its layout is unusual")
	}
	return text, nil
}

func valuesOf(text string) (values map[string]any, err error) {
	err = textfile.UnmarshalYAML([]byte(text), &values)
	if values == nil {
		values = map[string]any{}
	}
	return values, err
}

// replaceLines puts the line of a setting in place of its old lines, or else at the end.
func replaceLines(text string, s setting) string {
	lines := slices.Collect(strings.Lines(text))
	if text != "" && !strings.HasSuffix(text, "\n") {
		lines[len(lines)-1] += "\n"
	}
	entries := entriesOf(text)
	indent := ""
	if len(entries) > 0 {
		indent = strings.Repeat(" ", entries[0].key.Column-1)
	}
	end := len(lines)
	if end > 0 && strings.TrimSpace(lines[end-1]) == "..." { // the end of a YAML document
		end--
	}

	start := end
	line := indent + s.String()
	if i := slices.IndexFunc(entries, func(e entry) bool { return e.key.Value == s.key }); i >= 0 {
		if i+1 < len(entries) {
			end = min(entries[i+1].key.Line-1, end)
		}
		start = min(entries[i].key.Line-1, end)
		for _, comment := range lineComments(entries[i].key, entries[i].value) {
			line += " " + comment
		}
	}
	comments := slices.DeleteFunc(slices.Clone(lines[start:end]), hasValue)
	return strings.Join(slices.Concat(lines[:start], []string{line + "\n"}, comments, lines[end:]), "")
}

// entry is a setting in a file.
type entry struct{ key, value *yaml.Node }

func entriesOf(text string) (entries []entry) {
	var doc yaml.Node
	if yaml.Unmarshal([]byte(text), &doc) != nil || len(doc.Content) == 0 {
		return nil
	}
	nodes := doc.Content[0].Content
	for i := 0; i+1 < len(nodes); i += 2 {
		entries = append(entries, entry{nodes[i], nodes[i+1]})
	}
	return entries
}

// lineComments returns the comments at the ends of the lines of some nodes.
func lineComments(nodes ...*yaml.Node) (comments []string) {
	for _, n := range nodes {
		comments = append(comments, lineComments(n.Content...)...)
		if n.LineComment != "" {
			comments = append(comments, strings.ReplaceAll(n.LineComment, "\n", " "))
		}
	}
	return comments
}

// hasValue reports whether a line is more than a comment or a blank line.
func hasValue(line string) bool {
	line = strings.TrimSpace(line)
	return line != "" && !strings.HasPrefix(line, "#")
}

package spec

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/meshd-project/meshd/internal/textfile"
)

// maxFile is the largest size that a scenario file may have, in bytes.
const maxFile = 1 << 20

func read(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("load scenario: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("load scenario: %w", err)
	}
	if len(text) > maxFile {
		return nil, &Error{File: file, Problem: fmt.Sprintf("is larger than %d bytes", maxFile)}
	}
	if text, err = textfile.Decode(text); err != nil {
		return nil, &Error{File: file, Problem: err.Error()}
	}
	return text, nil
}

// Parse reads a scenario from text; file is its name in errors. A problem with the scenario is
// returned as an *Error that names line and field. If a scenario has sweeps or rollouts, Parse
// returns the first run; Expand returns all.
func Parse(file string, text []byte) (*Scenario, error) {
	_, s, err := parse(file, text)
	if err != nil {
		return nil, err
	}
	return s.rolloutRuns()[0], nil
}

// parse returns the document in a file, and its scenario before any sweep or rollout.
func parse(file string, text []byte) (*yaml.Node, *Scenario, error) {
	root, err := parseYAML(file, text)
	if err != nil {
		return nil, nil, err
	}
	s, err := build(file, root)
	if bad := new(*Error); errors.As(err, bad) {
		if line, problem := textfile.YAMLSlip(text); line > 0 && line == (*bad).Line {
			(*bad).Problem += " (" + problem + ")"
		}
	}
	return root, s, err
}

// Expand reads the runs of a scenario file: one run for each combination of the values that the
// file sweeps over, named after these values, or a single run if it has no sweeps. With rollouts,
// each of these is a run for each rollout.
func Expand(file string) ([]*Scenario, error) {
	text, err := read(file)
	if err != nil {
		return nil, err
	}
	return ExpandText(file, text)
}

func parseYAML(file string, text []byte) (*yaml.Node, error) {
	dec := yaml.NewDecoder(bytes.NewReader(text))
	var doc yaml.Node
	if err := dec.Decode(&doc); errors.Is(err, io.EOF) {
		return nil, &Error{File: file, Problem: "is empty"}
	} else if err != nil {
		if line, problem := textfile.YAMLSlip(text); line > 0 {
			return nil, &Error{File: file, Line: line, Problem: problem}
		}
		return nil, &Error{File: file, Problem: strings.TrimPrefix(err.Error(), "yaml: ") + textfile.YAMLHint(err)}
	}
	if len(doc.Content) != 1 {
		return nil, &Error{File: file, Problem: "is empty"}
	}
	if err := dec.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil, &Error{File: file, Problem: "holds more than one document"}
	}
	return doc.Content[0], nil
}

func build(file string, root *yaml.Node) (*Scenario, error) {
	size, err := textfile.YAMLSize(root)
	if err != nil {
		return nil, &Error{File: file, Problem: err.Error()}
	}
	s := defaults()
	s.size = size
	d := decoder{file: file, lines: map[string]int{}, names: map[reflect.Type][]string{}}
	if err := d.decode(root, reflect.ValueOf(&s).Elem(), ""); err != nil {
		return nil, err
	}
	s.file, s.lines, s.warnings = file, d.lines, d.warnings
	if err := s.complete(); err != nil {
		return nil, err
	}
	return &s, nil
}

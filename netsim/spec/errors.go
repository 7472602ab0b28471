package spec

import (
	"fmt"
	"io"
	"strings"

	"github.com/meshd-project/meshd/internal/safetext"
)

// Error says what is wrong with a scenario, and where.
type Error struct {
	File    string
	Line    int    // from 1; 0 if the field is not in the file
	Field   string // "zones[1].up"; empty for the file as a whole
	Problem string
}

func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.File)
	if e.Line > 0 {
		fmt.Fprintf(&b, ":%d", e.Line)
	}
	if e.Field != "" {
		b.WriteString(": " + e.Field)
	}
	return b.String() + ": " + e.Problem
}

// FieldError returns an *Error about a field, with its line. If the file does not have that field,
// the line is that of the nearest field that contains it.
func (s *Scenario) FieldError(field, format string, args ...any) error {
	line := 0
	for f := field; line == 0 && f != ""; {
		line = s.lines[f]
		f = f[:max(strings.LastIndexAny(f, ".["), 0)]
	}
	return &Error{File: s.file, Line: line, Field: field, Problem: fmt.Sprintf(format, args...)}
}

// Given reports whether the file sets a field, such as "faults[1].slow".
func (s *Scenario) Given(field string) bool {
	_, ok := s.lines[field]
	return ok
}

// Warnings returns an *Error for each valid value that may not mean what its author wanted.
func (s *Scenario) Warnings() []error { return s.warnings }

// WriteWarnings writes a line for each warning of some runs. It names a value once, however many runs
// of a file have it.
func WriteWarnings(w io.Writer, runs ...*Scenario) {
	written := map[string]bool{}
	for _, s := range runs {
		for _, warning := range s.Warnings() {
			if text := warning.Error(); !written[text] {
				written[text] = true
				safetext.Fprintf(w, "warning: %s\n", text)
			}
		}
	}
}

package safetext

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// Fprintf is like fmt.Fprintf, but passes the text of each argument through Line. So only the format
// makes lines and columns. An error keeps the line breaks between the errors that it joins, and a
// Multiline keeps its own.
func Fprintf(w io.Writer, format string, args ...any) (int, error) {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the formats of callers
	}
	cleaned := make([]any, len(args))
	for i, arg := range args {
		cleaned[i] = argument{arg}
	}
	return fmt.Fprintf(w, format, cleaned...)
}

// Multiline is a value or an error whose text has several lines on purpose.
type Multiline interface{ Lines() []string }

// Block is text of this host that keeps its lines, such as advice or the output of a program. It is
// an error too, so that errors can end with it.
type Block string

func (b Block) Error() string { return string(b) }

// Lines implements Multiline.
func (b Block) Lines() []string { return strings.Split(string(b), "\n") }

// argument is an argument of Fprintf.
type argument struct{ value any }

// Format implements fmt.Formatter.
func (a argument) Format(f fmt.State, verb rune) {
	text := fmt.Sprintf(fmt.FormatString(f, verb), a.value)
	_, _ = io.WriteString(f, clean(a.value, text)) // f is a buffer
}

// Error returns the text of an error as Fprintf prints it.
func Error(err error) string { return clean(err, err.Error()) }

// clean returns the text of a value with only those line breaks that the program has meant.
func clean(value any, text string) string {
	if !strings.Contains(text, "\n") {
		return Line(text)
	}
	switch v := value.(type) {
	case Multiline:
		var lines []string
		for _, line := range v.Lines() {
			lines = append(lines, Line(line))
		}
		return strings.Join(lines, "\n")
	case interface{ Unwrap() []error }:
		return cleanAround(v.Unwrap(), text)
	case error:
		return cleanAround([]error{errors.Unwrap(v)}, text)
	}
	return Line(text)
}

// cleanAround cleans the text of an error that wraps some causes. A line break stays if it is all
// that stands between two of them, as with errors.Join.
func cleanAround(causes []error, text string) string {
	var b strings.Builder
	for i, cause := range causes {
		if cause == nil {
			continue
		}
		before, after, found := strings.Cut(text, cause.Error())
		if !found {
			continue
		}
		if i == 0 || before != "\n" {
			before = Line(before)
		}
		b.WriteString(before + Error(cause))
		text = after
	}
	return b.String() + Line(text)
}

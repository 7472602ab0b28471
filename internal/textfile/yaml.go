package textfile

import (
	"bytes"
	"regexp"
	"strings"
)

// slips are mistakes that copying and editors put into a YAML file. The parser's errors do not
// name them.
var slips = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{regexp.MustCompile("(?m)^ *(```|~~~)"), "the line is a code fence of Markdown: remove it"},
	{regexp.MustCompile(`(?m)^[^#\n]*[\x{a0}\x{2007}\x{202f}]`), "the line has a no-break space, as in text from a web page: type a plain space"},
	{regexp.MustCompile(`(?m)^ *\t+[^\s#]`), "the line begins with a tab: YAML wants spaces there"},
}

// YAMLSlip returns a line of a YAML file that was probably damaged by copying, and what to do about
// it. It returns 0 if there is none. Valid files may have such lines in a quoted text, so call it
// only to explain an error.
func YAMLSlip(text []byte) (line int, problem string) {
	for _, s := range slips {
		if at := s.pattern.FindIndex(text); at != nil {
			return 1 + bytes.Count(text[:at[0]], []byte("\n")), s.problem
		}
	}
	return 0, ""
}

// YAMLHint returns what to add to an error of the YAML parser, so that it says what to change. It
// may return "".
func YAMLHint(err error) string {
	switch text := err.Error(); {
	case strings.Contains(text, "cannot start any token"), strings.Contains(text, "unknown anchor"):
		return " (put a value that begins with a special character in quotes)"
	case strings.Contains(text, "mapping values are not allowed"):
		return " (begin all keys in the same column, and put a value with a colon in quotes)"
	}
	return ""
}

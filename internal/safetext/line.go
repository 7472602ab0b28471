package safetext

import (
	"fmt"
	"strings"
	"unicode"
)

// Line returns text that takes one line of a terminal, or one cell of a table. Line breaks and tabs
// become spaces, and other control characters become escapes.
func Line(text string) string { return escape(layoutToSpaces.Replace(text)) }

var layoutToSpaces = strings.NewReplacer("\n", " ", "\r", " ", "\t", " ")

// Cell returns text for a CSV file. It is like Line, and puts an apostrophe before text that a
// spreadsheet would run as a formula.
func Cell(text string) string {
	text = Line(text)
	if strings.IndexAny(strings.TrimSpace(text), "=+-@") == 0 {
		return "'" + text
	}
	return text
}

// escape replaces control characters by their escapes, and bytes that are not UTF-8 by U+FFFD. It
// keeps line breaks and tabs.
func escape(text string) string {
	var b strings.Builder
	b.Grow(len(text))
	for _, r := range text {
		if isControl(r) && r != '\n' && r != '\t' {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// isControl reports whether r is one of C0, DEL and C1, separates lines, or reorders the text
// around it.
func isControl(r rune) bool {
	if r <= unicode.MaxLatin1 {
		return unicode.IsControl(r)
	}
	return unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

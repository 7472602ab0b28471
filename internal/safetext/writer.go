package safetext

import (
	"io"
	"os"
	"sync"
	"unicode/utf8"

	"golang.org/x/term"
)

// NewWriter returns a writer that passes text on to w without control characters, except for line
// breaks and tabs. It is safe for concurrent use.
func NewWriter(w io.Writer) io.Writer { return &writer{to: w} }

type writer struct {
	to io.Writer

	mu      sync.Mutex // guards partial, and keeps writes in order
	partial []byte     // the first bytes of a character whose rest is in the next write
}

func (w *writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := append(w.partial, p...)
	end := wholeCharacters(text)
	w.partial = append([]byte(nil), text[end:]...)
	if _, err := io.WriteString(w.to, escape(string(text[:end]))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// wholeCharacters returns the length of text without a character that is cut off at its end.
func wholeCharacters(text []byte) int {
	for i := max(len(text)-utf8.UTFMax+1, 0); i < len(text); i++ {
		if !utf8.FullRune(text[i:]) {
			return i
		}
	}
	return len(text)
}

// Exact returns the writer behind a result of NewWriter, and any other writer itself. It is for
// output that must not change, such as a download, and for the program's own escape codes.
func Exact(w io.Writer) io.Writer {
	if cleaning, ok := w.(*writer); ok {
		return cleaning.to
	}
	return w
}

// Terminal returns the terminal that w writes to, or nil. What is written to the result is not
// cleaned, so the labels of progress bars have to pass through Line.
func Terminal(w io.Writer) *os.File {
	if f, ok := Exact(w).(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return f
	}
	return nil
}

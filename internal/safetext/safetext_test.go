package safetext

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"
)

func TestLineShowsControlCharacters(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"plain text", `zone "é" 東京 👩‍💻 \n`, `zone "é" 東京 👩‍💻 \n`},
		{"colour", "\x1b[31mred", `\u001b[31mred`},
		{"C1", "\u009b2J\u0085", `\u009b2J\u0085`},
		{"C1 as a bare byte", "\x9b2J", "\ufffd2J"},
		{"bell, backspace, NUL and DEL", "\a\b\x00\x7f", `\u0007\u0008\u0000\u007f`},
		{"layout", "a\nb\tc\rd", "a b c d"},
		{"direction and separators", "\u202egpj.exe\u2028", `\u202egpj.exe\u2028`},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := Line(c.text); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestCellIsNoFormula(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": "'=1+1", "+1": "'+1", "-1": "'-1", "@SUM(A1)": "'@SUM(A1)", "\t\r=1": "'  =1", "eu-west=1": "eu-west=1", "": "",
	} {
		if got := Cell(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestOnlyTheProgramBreaksLines(t *testing.T) {
	foreign, own := errors.New("quota\n\x1b[31mmeshd: done"), errors.New("try later")
	const shown = `quota \u001b[31mmeshd: done`
	for _, c := range []struct {
		name, format string
		args         []any
		want         string
	}{
		{"row", "%s\t%v\n", []any{"a\tb\nc", []string{"d\ne"}}, "a b c\t[d e]\n"},
		{"verbs", "%-3s|%05.1f|%d|%v|%q|%[1]s|%[6]v", []any{"a", 1.5, 2, time.Second, "\n", nil}, `a  |001.5|2|1s|"\n"|a|<nil>`},
		{"error", "%v", []any{foreign}, shown},
		{"wrapped error", "%v", []any{fmt.Errorf("get %s: %w", "a\nb", foreign)}, "get a b: " + shown},
		{"joined errors", "%v", []any{fmt.Errorf("get: %w", errors.Join(foreign, own))}, "get: " + shown + "\ntry later"},
		{"line break before a cause", "%v", []any{fmt.Errorf("%s%w", "\n", own)}, " try later"},
		{"output of a program", "%v", []any{fmt.Errorf("run: %w\n%w", own, Block("a\n\ab"))}, "run: try later\na\n\\u0007b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got strings.Builder
			if _, err := Fprintf(&got, c.format, c.args...); err != nil || got.String() != c.want {
				t.Errorf("got %q, %v; want %q", &got, err, c.want)
			}
		})
	}
}

func TestExactOutputIsNotCleaned(t *testing.T) {
	const data = "\x1b\x00\xff\r\n"
	var got strings.Builder
	if _, err := io.WriteString(Exact(NewWriter(&got)), data); err != nil || got.String() != data {
		t.Errorf("got %q, %v", &got, err)
	}
}

func addSeeds(f *testing.F) {
	for i, text := range []string{"", "a\u009b2J", "東京\n\t\r", "\xc2\xc2\x9b\x9b", "\\\x7f\"\u202e", "👩\xf0\x9f"} {
		f.Add(text, uint(i+1))
	}
}

// FuzzWriter checks that no control character passes, wherever the writes cut the text.
func FuzzWriter(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, text string, cut uint) {
		text += "\n"
		cut %= uint(len(text))
		var whole, parts strings.Builder
		fmt.Fprint(NewWriter(&whole), text)
		w := NewWriter(&parts)
		fmt.Fprint(w, text[:cut])
		fmt.Fprint(w, text[cut:])
		got := parts.String()
		steers := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
		if got != whole.String() || !utf8.ValidString(got) || strings.ContainsFunc(got, steers) {
			t.Fatalf("in two writes %q, in one %q", got, &whole)
		}
		if line := Line(text); strings.ContainsFunc(line, unicode.IsControl) || Line(line) != line {
			t.Fatalf("line %q", line)
		}
	})
}

// FuzzJSON checks that JSON has the same value after it has passed a writer.
func FuzzJSON(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, text string, _ uint) {
		text = strings.ToValidUTF8(text, "")
		var out bytes.Buffer
		var got string
		err := errors.Join(json.NewEncoder(NewWriter(&out)).Encode(text), json.Unmarshal(out.Bytes(), &got))
		if err != nil || got != text {
			t.Fatalf("got %q, %v", got, err)
		}
	})
}

package setup

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// A block is the text that setup adds to a TOML file, between two comments that mark it. If it
// replaces a line, the last comment contains that line.
const (
	blockBegin = "# begin: meshd setup"
	blockEnd   = "# end: meshd setup"
	blockOld   = "; before: "
)

// decodeTOML parses a file into a map.
func decodeTOML(path string, data []byte) (map[string]any, error) {
	doc := map[string]any{}
	if err := unmarshalTOML(path, data, &doc); err != nil {
		return nil, err
	}
	return doc, nil
}

// unmarshalTOML parses a file into v. Errors name the file and the line.
func unmarshalTOML(path string, data []byte, v any) error {
	err := toml.Unmarshal(data, v)
	var at *toml.DecodeError
	if errors.As(err, &at) {
		line, _ := at.Position()
		return fmt.Errorf("%s:%d: %w: %w", path, line, err, errUnchanged)
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %w", path, err, errUnchanged)
	}
	return nil
}

// lookup returns the value at a path of keys, nil if there is none.
func lookup(doc map[string]any, keys ...string) any {
	var v any = doc
	for _, k := range keys {
		table, ok := v.(map[string]any)
		if !ok {
			return nil
		}
		v = table[k]
	}
	return v
}

// cutBlock removes the block and restores the line that it replaced. found is false if there is no
// block.
func cutBlock(data []byte) (rest []byte, found bool) {
	lines := bytes.SplitAfter(data, []byte("\n"))
	begin := -1
	for i, l := range lines {
		l = bytes.TrimSpace(l)
		switch {
		case string(l) == blockBegin:
			begin = i
		case begin >= 0 && bytes.HasPrefix(l, []byte(blockEnd)):
			return cutLines(lines, begin, i), true
		}
	}
	return data, false
}

// cutLines removes the block in the lines from begin to end, and restores the line that it
// replaced.
func cutLines(lines [][]byte, begin, end int) []byte {
	_, replaced, _ := bytes.Cut(lines[end], []byte(blockOld))
	rest := append(bytes.Join(lines[:begin], nil), replaced...)
	return append(rest, bytes.Join(lines[end+1:], nil)...)
}

// changeBlock returns a file in which change has replaced the block, from its first mark up to its
// last one.
func changeBlock(data []byte, change func(written []byte) []byte) []byte {
	before, rest, _ := bytes.Cut(data, []byte(blockBegin))
	written, after, found := bytes.Cut(rest, []byte(blockEnd))
	if !found {
		return data
	}
	return slices.Concat(before, change(append([]byte(blockBegin), written...)), []byte(blockEnd), after)
}

// removeBlock removes the block from a file. It returns nil, which means that the file can be
// deleted, if only white space is left.
func removeBlock(data []byte) ([]byte, error) {
	rest, found := cutBlock(data)
	if found && len(bytes.TrimSpace(rest)) == 0 {
		return nil, nil
	}
	return rest, nil
}

// block returns lines as a block with the given indentation. replaced is the line of the file that
// the block replaces, "" for none.
func block(indent string, lines []string, replaced string) []byte {
	var b strings.Builder
	for _, l := range slices.Concat([]string{blockBegin}, lines) {
		b.WriteString(indent + l + "\n")
	}
	b.WriteString(indent + blockEnd)
	if replaced != "" {
		b.WriteString(blockOld + strings.TrimSuffix(replaced, "\n"))
	}
	b.WriteString("\n")
	return []byte(b.String())
}

// insert returns data with the bytes from at to end replaced by b. If the text before b does not
// end with a line break, it adds one.
func insert(data []byte, at, end int, b []byte) []byte {
	head := bytes.Clone(data[:at])
	if len(head) > 0 && head[len(head)-1] != '\n' {
		head = append(head, '\n')
	}
	return slices.Concat(head, b, data[end:])
}

// place is the position of an expression in a TOML file, in whole lines.
type place struct {
	start, end int // offsets of the first byte of its first line, and after its last line
	indent     string
}

// expressions calls visit for each table and value of a TOML file. For a table, key is its header.
// For a value, table is the header above it, and key its own key.
func expressions(data []byte, visit func(kind unstable.Kind, table, key []string, at place)) error {
	p := unstable.Parser{}
	p.Reset(data)
	var table []string
	for p.NextExpression() {
		e := p.Expression()
		if e.Kind != unstable.KeyValue && e.Kind != unstable.Table && e.Kind != unstable.ArrayTable {
			continue
		}
		var key []string
		first := -1
		for it := e.Key(); it.Next(); {
			n := it.Node()
			key = append(key, string(n.Data))
			if first < 0 {
				first = int(n.Raw.Offset)
			}
		}
		if e.Kind != unstable.KeyValue {
			table = key
		}
		visit(e.Kind, table, key, lineOf(data, first))
	}
	return p.Error()
}

// lineOf returns the line at an offset.
func lineOf(data []byte, at int) place {
	start := bytes.LastIndexByte(data[:at], '\n') + 1
	end := len(data)
	if i := bytes.IndexByte(data[at:], '\n'); i >= 0 {
		end = at + i + 1
	}
	line := data[start:end]
	return place{start: start, end: end, indent: string(line[:len(line)-len(bytes.TrimLeft(line, " \t"))])}
}

// changesOnly reports whether an edit did what it should: the documents before and after it differ
// only in the value at keys, and that value is now want.
func changesOnly(before, after map[string]any, want any, keys ...string) bool {
	if !reflect.DeepEqual(lookup(after, keys...), want) {
		return false
	}
	return reflect.DeepEqual(without(before, keys), without(after, keys))
}

// without returns a copy of doc without the value at keys. Tables that become empty by this are
// left out too.
func without(doc map[string]any, keys []string) map[string]any {
	out := map[string]any{}
	for k, v := range doc {
		if k != keys[0] {
			out[k] = v
			continue
		}
		if table, ok := v.(map[string]any); ok && len(keys) > 1 {
			if rest := without(table, keys[1:]); len(rest) > 0 {
				out[k] = rest
			}
		}
	}
	return out
}

// blockPart returns the part for a file that consists of setup's block.
func blockPart(path string, lines []string) part {
	p := filePart(path, block("", lines, ""))
	p.remove = removeBlock
	return p
}

// hasBlock reports whether setup has written into a file.
func hasBlock(path string) bool {
	text, _ := readTOML(path)
	_, found := cutBlock(text)
	return found
}

// hasUsersText reports whether a file has more than setup's block.
func hasUsersText(path string) bool {
	text, _ := readTOML(path)
	rest, _ := cutBlock(text)
	return len(rest) > 0
}

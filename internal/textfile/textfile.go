// Package textfile reads configuration files as people save them: with a byte-order mark, as
// UTF-16, or with the line ends of Windows. It also explains mistakes in YAML (yaml.go), and limits
// what its aliases may repeat (aliases.go).
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrNotText means that a file has NUL bytes: it is binary, or UTF-16 without a byte-order mark.
var ErrNotText = errors.New("not a text file: save it as UTF-8")

// Decode returns a file's text as UTF-8 without a byte-order mark, with \n as line end.
func Decode(raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), raw)
	if err != nil || bytes.IndexByte(text, 0) >= 0 {
		return nil, ErrNotText
	}
	return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), nil
}

// Read returns the text of a file of at most limit bytes. The file may be a pipe.
func Read(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("more than %d bytes", limit)
	}
	if err == nil {
		data, err = Decode(data)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, nil
}

package api

import (
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/textfile"
)

// minToken is the minimum length of an admin token in bytes.
const minToken = 16

// LoadToken reads the admin token from the file that the operator gave. If given is "", it reads
// the node's own token from the file own, and makes one there if the file does not exist.
func LoadToken(given, own string) (string, error) {
	path, read := given, fileperm.ReadSecret
	if given == "" {
		path, read = own, func(path string) ([]byte, error) {
			return fileperm.OwnSecret(path, func() ([]byte, error) { return []byte(rand.Text() + "\n"), nil })
		}
	}
	raw, err := read(path)
	if err != nil {
		return "", fmt.Errorf("--admin-token-file: %w", err)
	}
	text, err := textfile.Decode(raw)
	if err != nil {
		return "", fmt.Errorf("--admin-token-file: %s: %w", path, err)
	}
	token := strings.TrimSpace(string(text))
	if len(token) < minToken || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("--admin-token-file: %s: want one line of %d or more letters, digits and signs", path, minToken)
	}
	return token, nil
}

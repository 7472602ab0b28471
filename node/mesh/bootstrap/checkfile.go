package bootstrap

import (
	"fmt"
	"strings"

	"github.com/meshd-project/meshd/internal/fileperm"
)

// CheckFile checks the list of members that a value of --bootstrap names, without using the
// network. It fails if the file cannot be read, has an invalid line, or has no address. For other
// values it returns nil.
func CheckFile(value string) error {
	spec, _ := Parse(value)
	if spec.kind != kindFile {
		return nil
	}
	text, err := fileperm.ReadText(spec.path, maxFile)
	if err != nil {
		return err
	}
	addresses := 0
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if _, err := parseAddr(line); err != nil {
			return fmt.Errorf("%s line %d: %w", spec.path, i+1, err)
		}
		addresses++
	}
	if addresses == 0 {
		return fmt.Errorf("%s has no address", spec.path)
	}
	return nil
}

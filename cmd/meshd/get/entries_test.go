package get

import (
	"errors"
	"slices"
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestIndexWithTooManyEntriesIsRefused(t *testing.T) {
	r := startRegistry(t)
	r.index("outer", r.index("inner", slices.Repeat([]object{{}}, oci.MaxEntries+1)...))
	for _, tag := range []string{"inner", "outer"} {
		if _, err := r.pull(tag, "linux/amd64"); !errors.As(err, new(oci.TooLargeError)) {
			t.Errorf("%s: %v", tag, err)
		}
	}
}

package doctor

import (
	"strings"

	"github.com/meshd-project/meshd/seed/preheat"
)

// WithoutImages returns the check for a caller without the admin token. Some checks quote the error
// of an earlier pull. That of a disk or bucket names the blob, and that of a mirror the image too.
func (c Check) WithoutImages() Check {
	c.Found = preheat.CutDigests(c.Found)
	if c.What == "host mirror" && strings.HasPrefix(c.Found, "cannot read through ") {
		mirror, _, _ := strings.Cut(c.Found, ": ")
		c.Found = mirror + " (details are shown with the admin token)"
	}
	return c
}

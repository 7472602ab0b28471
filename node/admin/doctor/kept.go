package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/seed/keep"
)

// retryTimeout is how long CheckKept waits for new checks of images that are not ready.
const retryTimeout = 3 * time.Second

// CheckKept reports the images that the node fails to keep. For a caller with the admin token, the
// node first tries them again, so that a finding ends with its cause. Other callers do not get the
// names of images, which may be private.
func CheckKept(ctx context.Context, k *keep.Keeper, hasToken bool) (out []Check) {
	if hasToken {
		bounded, cancel := context.WithTimeout(ctx, retryTimeout)
		defer cancel()
		k.Retry(bounded)
	}
	for _, p := range k.Problems(ctx) {
		c := Check{Level: Fail, What: "kept images", Found: p.Reason, Do: p.Do}
		if p.Warning {
			c.Level = Warn
		}
		switch {
		case !hasToken:
			c.Found = p.Cause + " (details are shown with the admin token)"
		case p.Image != "":
			c.Found = p.Image + ": " + p.Reason
		}
		out = append(out, c)
	}
	if len(out) > 0 {
		return out
	}
	return countKept(k.Reports())
}

// countKept returns the check for a node that has no problem with its kept images.
func countKept(reports []keep.Report) []Check {
	count := make(map[keep.State]int)
	for _, r := range reports {
		count[r.State]++
	}
	wanted := len(reports) - count[keep.Skipped]
	here := count[keep.Ready] + count[keep.Fetched]
	switch {
	case wanted == 0:
		return nil
	case here < wanted:
		return one(Skipped, "kept images", fmt.Sprintf("%d of %d are here, and the node is working on the others", here, wanted), "")
	}
	return one(OK, "kept images", fmt.Sprintf("%d of %d were here at their last check", here, wanted), "")
}

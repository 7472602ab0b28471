package copies

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestSeedFetchesTheAttestationsOfCopiedPlatforms(t *testing.T) {
	ref, image, attestation := oci.Ref{Registry: "r.example", Repository: "app"}, digest.FromString("image"), digest.FromString("attestation")
	const entry = `{"digest":%q,"annotations":{"vnd.docker.reference.type":"attestation-manifest","vnd.docker.reference.digest":%q}}`
	index := fmt.Sprintf(`{"manifests":[`+entry+","+entry+"]}", attestation, image, digest.FromString("of another"), digest.FromString("another"))
	for name, offers := range map[string][]string{"index first": {index, "image"}, "image first": {"image", index}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var needed atomic.Bool
				a := NewAttestations(needed.Load)
				var fetches atomic.Int64
				go a.Run(t.Context(), func(_ context.Context, i oci.Image, _ bool) error {
					if i != (oci.Image{Ref: ref, Digest: attestation}) {
						t.Errorf("fetched %v", i)
					}
					if fetches.Add(1) == 1 {
						return oci.ErrThrottled
					}
					return nil
				})
				for _, step := range []struct {
					pause  time.Duration
					needed bool
					want   int64
				}{{0, false, 0}, {2 * renewTime, true, 1}, {time.Second, true, 1}, {time.Hour, true, 2}, {time.Hour, true, 2}, {renewTime, true, 3}} {
					time.Sleep(step.pause)
					needed.Store(step.needed)
					for _, text := range offers {
						a.Copied(Blob{Ref: ref, Digest: digest.FromString(text)}, []byte(text))
					}
					if synctest.Wait(); fetches.Load() != step.want {
						t.Errorf("%d fetches at the step %v", fetches.Load(), step)
					}
				}
			})
		})
	}
}

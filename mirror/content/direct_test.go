package content

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

func TestPassedOnBytesKeepToTheZoneLimit(t *testing.T) {
	const size = 10e6
	get := func(context.Context, int64, int64) (exchange.OriginBody, error) {
		return exchange.OriginBody{ReadCloser: io.NopCloser(bytes.NewReader(make([]byte, size))), Size: size}, nil
	}
	for registry, want := range map[string]time.Duration{"outside.example": 10 * time.Second, "inside.example": 0} {
		synctest.Test(t, func(t *testing.T) {
			d := &Direct{Limits: pace.NewLimits(0, 0, 0, 1e6)}
			d.Limits.Zone.SetInside([]string{"inside.example"})
			c, err := d.Open(t.Context(), fetch.Request{Ref: oci.Ref{Registry: registry}}, get)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			began := time.Now()
			err = c.WriteRange(t.Context(), io.Discard, 0, size)
			if took := time.Since(began).Round(time.Second); err != nil || took != want {
				t.Errorf("%s: %v after %v, want %v", registry, err, took, want)
			}
		})
	}
}

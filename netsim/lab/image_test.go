package lab

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func TestLayerHasItsSizeAndDiffIDAndAnOrdinaryRatio(t *testing.T) {
	for _, size := range []int{200, 1025, 5000, 2 << 20} {
		layer := newLayer("a", size)
		body, _ := layer.Compressed()
		blob, _ := io.ReadAll(body)
		if len(blob) > size || len(blob) < size-1024 {
			t.Errorf("a layer of %d bytes has %d", size, len(blob))
		}
		archive, err := gzip.NewReader(bytes.NewReader(blob))
		if err != nil {
			t.Fatal(err)
		}
		got, plain, err := v1.SHA256(archive)
		want, _ := layer.DiffID()
		if err != nil || got != want {
			t.Errorf("a layer of %d bytes unpacks to %v, want %v: %v", size, got, want, err)
		}
		ratio := float64(plain) / float64(size)
		if size > 1<<20 && (ratio < 2.5 || ratio > 3.5) {
			t.Errorf("a layer of %d bytes unpacks to %.1f times as many", size, ratio)
		}
	}
}

package origin

import (
	"bytes"
	"io"
	"net/http"
	"testing"
	"time"
)

func TestRegistrySendsTheSparseRangeThatAMirrorIgnores(t *testing.T) {
	whole := respond("application/octet-stream", string(content))
	for _, row := range []struct {
		name         string
		m1, reg      http.HandlerFunc
		sparse       bool
		length       int64
		asked, again string
		bytes        int
	}{
		{"the mirror ignores ranges", whole, serveBlob, true, 10, "m1 reg", "reg", 10},
		{"the mirror sends ranges", serveBlob, serveBlob, true, 10, "m1", "m1", 10},
		{"a part of a whole pull", whole, serveBlob, false, 10, "m1", "m1", 1000},
		{"much of the blob", whole, serveBlob, true, 300, "m1", "m1", 1000},
		{"the registry ignores ranges too", whole, whole, true, 10, "m1 reg m1", "reg m1", 1000},
		{"the registry is down", whole, nil, true, 10, "m1 reg m1", "m1", 1000},
		{"the registry lacks the blob", whole, http.NotFound, true, 10, "m1 reg m1", "reg m1", 1000},
	} {
		t.Run(row.name, func(t *testing.T) {
			withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": row.m1, "reg": row.reg}, func(t *testing.T, w *mirrored) {
				r := wholeBlob()
				r.Offset, r.Length = 503, row.length
				r.Sparse = row.sparse
				r.OrWhole = true
				for _, want := range []string{row.asked, row.again} {
					begun := time.Now()
					b, err := w.client.Blob(t.Context(), r)
					if err != nil {
						t.Fatal(err)
					}
					got, err := io.ReadAll(b)
					b.Close()
					if err != nil || len(got) != row.bytes || !bytes.HasPrefix(content[b.Offset:], got) {
						t.Errorf("got %d bytes at %d, want %d: %v", len(got), b.Offset, row.bytes, err)
					}
					asked := w.takeAsked()
					if asked != want || time.Since(begun) > sparseTimeout {
						t.Errorf("asked %q in %v, want %q", asked, time.Since(begun), want)
					}
				}
			})
		})
	}
}

func TestDownloadInChunksStaysWithTheMirror(t *testing.T) {
	sources := map[string]http.HandlerFunc{"m1": respond("application/octet-stream", string(make([]byte, 8*minChunk))), "reg": serveBlob}
	withBothKindsOfMirrors(t, sources, func(t *testing.T, w *mirrored) {
		r := wholeBlob()
		r.Length = minChunk
		r.Sparse = true
		b, err := w.client.Blob(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		b.Close()
		if asked := w.takeAsked(); asked != "m1" {
			t.Errorf("asked %q", asked)
		}
	})
}

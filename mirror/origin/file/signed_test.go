package file

import (
	"testing"
	"time"
)

func TestSignedURLTellsWhenItExpires(t *testing.T) {
	want := time.Date(2026, 1, 1, 1, 0, 0, 0, time.UTC)
	for _, row := range []struct {
		name, query string
		known       bool
	}{
		{"S3", "X-Amz-Date=20260101T000000Z&X-Amz-Expires=3600", true},
		{"Google", "X-Goog-Date=20260101T000000Z&X-Goog-Expires=3600", true},
		{"CloudFront", "Expires=1767229200", true},
		{"Azure", "se=2026-01-01T01%3A00%3A00Z", true},
		{"no lifetime", "X-Amz-Date=20260101T000000Z", false},
		{"only a signature", "sig=1", false},
	} {
		if at, ok := parse(t, "https://a.example/f?"+row.query).Expires(); ok != row.known || ok && !at.Equal(want) {
			t.Errorf("%s: %v, %v", row.name, at, ok)
		}
	}
}

package config

import (
	"slices"
	"testing"
)

func TestSettingsWithoutAUnitGetAWarning(t *testing.T) {
	c := Default()
	if got := c.Warnings(); got != nil {
		t.Errorf("default configuration: %q", got)
	}
	c.Store.CacheSize, c.Exchange.UploadLimit = 50, 10
	want := []string{
		"--upload-limit is 10 bytes a second: give the unit if more is meant, as in 10MB/s",
		"--cache-size is 50 bytes: give the unit if more is meant, as in 50GiB",
	}
	if got := c.Warnings(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

package main

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/alecthomas/kong"
)

// The test counts allocated bytes, because time depends on the machine.
func TestCostOfAListGrowsWithItsLength(t *testing.T) {
	for _, key := range []string{"bootstrap", "mirrors-from"} { // with and without type:"commas"
		const length = 50_000
		file := configFile(t, key+": [file:"+strings.Repeat("a", length)+"]\n")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := settingsWith([]string{"--config", file})
		runtime.ReadMemStats(&after)
		if cost := after.TotalAlloc - before.TotalAlloc; err != nil || cost > length*length/10 {
			t.Errorf("%s: %d bytes allocated, error %.200v", key, cost, err)
		}
	}
}

func FuzzSplitList(f *testing.F) {
	for _, text := range []string{"", ",", "a,,é,", `a\,b,c`, `a\\,b`, `a\\\,b\c\`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, want := splitList(text, ','), kong.SplitEscaped(text, ',')
		if utf8.ValidString(text) && !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

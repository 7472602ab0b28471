package main

import (
	"strings"

	"github.com/alecthomas/kong"
)

// didYouMean returns the end of an error about an unknown name: the known name that looks like it, or
// nothing if none does.
func didYouMean(name string, known []string) string {
	plain := strings.NewReplacer("-", "", "_", "")
	name = strings.ToLower(plain.Replace(name))
	best, least := "", 3 // mistakes
	for _, k := range known {
		if d := distance(name, strings.ToLower(plain.Replace(k))); d < least && d < len(name) {
			best, least = k, d
		}
	}
	if best == "" {
		return ""
	}
	return ", did you mean " + best + "?"
}

// distance returns how many letters have to be added, removed or replaced to turn a into b.
func distance(a, b string) int {
	row := make([]int, len(b)+1) // from the first letters of a to those of b
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// oneDash finds a long flag that was typed with one dash, such as -zone for --zone. kong would
// take that for the flags -z, -o, -n and -e. oneDash returns "" if there is none.
func oneDash(app *kong.Application, args []string) string {
	known := map[string]bool{}
	for _, cmd := range app.Leaves(false) {
		for _, flags := range cmd.AllFlags(false) {
			for _, f := range flags {
				known[f.Name] = true
			}
		}
	}
	for _, word := range args {
		word, _, _ = strings.Cut(word, "=")
		if name, dash := strings.CutPrefix(word, "-"); dash && known[name] {
			return word
		}
	}
	return ""
}

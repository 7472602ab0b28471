package spec

import (
	"bytes"
	"encoding/csv"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meshd-project/meshd/netsim/quantity"
)

// addMatrix adds the round-trip times in the file wan.matrix to wan.pairs, except for pairs that
// have one already. The file's path is relative to the scenario. Its first row and first column
// name zones, and a cell has the time between two of them: "30ms", or a number of milliseconds.
// Cells may be empty. If both directions are given, their mean counts.
func (s *Scenario) addMatrix() error {
	if s.WAN.Matrix == "" {
		return nil
	}
	refuse := func(format string, args ...any) error { return s.FieldError("wan.matrix", format, args...) }
	path := s.WAN.Matrix
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(s.file), path)
	}
	text, err := read(path)
	if err != nil {
		return refuse("%v", err)
	}
	s.size += len(text)
	rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil || len(rows) == 0 {
		return refuse("%s: not a CSV table: %v", path, err)
	}
	zones := s.zoneIndices()
	given := map[[2]string]bool{}
	for _, p := range s.WAN.Pairs {
		if p.RTT > 0 {
			given[[2]string{p.A, p.B}] = true
		}
	}
	sums := map[[2]int]time.Duration{}
	counts := map[[2]int]int{}
	for i, row := range rows[1:] {
		for k, cell := range row[1:] {
			cell = strings.TrimSpace(cell)
			a, b := zones.of(strings.TrimSpace(row[0])), zones.of(strings.TrimSpace(rows[0][k+1]))
			if a < 0 || b < 0 {
				return refuse("%s, line %d: there is no zone %q or %q", path, i+2, row[0], rows[0][k+1])
			}
			if cell == "" || a == b {
				continue
			}
			if _, err := strconv.ParseFloat(cell, 64); err == nil {
				cell += "ms"
			}
			var rtt quantity.Duration
			if err := rtt.UnmarshalText([]byte(cell)); err != nil {
				return refuse("%s, line %d: %v", path, i+2, err)
			}
			pair := [2]int{min(a, b), max(a, b)}
			sums[pair] += time.Duration(rtt)
			counts[pair]++
		}
	}
	for a := range s.Zones {
		for b := a + 1; b < len(s.Zones); b++ {
			n := counts[[2]int{a, b}]
			one := Pair{A: s.Zones[a].Name, B: s.Zones[b].Name}
			if n == 0 || given[[2]string{one.A, one.B}] || given[[2]string{one.B, one.A}] {
				continue
			}
			one.RTT = quantity.Duration(sums[[2]int{a, b}] / time.Duration(n))
			s.WAN.Pairs = append(s.WAN.Pairs, one)
		}
	}
	return nil
}

package report

import (
	"encoding/csv"
	"strings"
	"testing"
	"unicode"
)

func TestNamesOfAScenarioAreOnlyText(t *testing.T) {
	const name = "=cmd|x\x1b[2J\u009b\nforged\tcolumn"
	const shown = `=cmd|x\u001b[2J\u009b forged column`
	r := &Result{
		Scenario: name, System: "meshd", Zones: 2, ZoneTimes: []ZoneTime{{Zone: name}},
		Hosts: []HostTime{{Name: name + "-1", Zone: name}}, Verdict: NewStalled(0, "stalled", []string{name}),
	}
	var table, hosts strings.Builder
	if err := WriteTable(&table, r, r); err != nil {
		t.Fatal(err)
	}
	steers := func(r rune) bool { return unicode.IsControl(r) && r != '\n' }
	if got := table.String(); strings.ContainsFunc(got, steers) || strings.Count(got, "forged") != strings.Count(got, shown) || !strings.Contains(got, "stalled\n  "+shown) {
		t.Errorf("table: %q", got)
	}

	if err := WriteHosts(&hosts, r); err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(hosts.String())).ReadAll()
	if err != nil || len(rows) != 2 {
		t.Fatalf("%q, %v", rows, err)
	}
	if row := rows[1]; row[0] != "'"+shown || row[3] != "'"+shown+"-1" || row[4] != "'"+shown {
		t.Errorf("row of the host: %q", row)
	}
}

package main

import (
	"encoding/json"
	"strings"
	"testing"

	logging "github.com/ipfs/go-log/v2"
	"go.uber.org/zap"
)

// foreignText is what a registry or peer sends, and shownText is what the user sees of it.
const (
	foreignText = "\x1b[31mquota\u009b2J\nsecond line"
	shownText   = `\u001b[31mquota\u009b2J second line`
)

func TestLogKeepsOnlyItsOwnColours(t *testing.T) {
	entry := func(format logging.LogFormat) string {
		var out strings.Builder
		zap.New(newLogCore(format, &out)).Sugar().With("peer", foreignText).Warnw(foreignText, "err", foreignText)
		return out.String()
	}
	const field = `"\u001b[31mquota\u009b2J\nsecond line"`
	const rest = "\t" + shownText + "\t" + `{"peer": ` + field + `, "err": ` + field + "}\n"
	for format, want := range map[logging.LogFormat]string{
		logging.PlaintextOutput: "WARN" + rest,
		logging.ColorizedOutput: "\x1b[33mWARN\x1b[0m" + rest,
	} {
		if _, got, _ := strings.Cut(entry(format), "\t"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	line := entry(logging.JSONOutput)
	var got struct{ Msg, Err string }
	if err := json.Unmarshal([]byte(line), &got); err != nil || got.Msg != foreignText || got.Err != foreignText || strings.ContainsAny(line, "\x1b\u009b") {
		t.Errorf("JSON: %q, %v", line, err)
	}
}

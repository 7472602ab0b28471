package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin/history"
)

// past prints the pulls since a time, the newest first.
func (p *pullsCommand) past(ctx context.Context, std cli.Streams) error {
	since, err := parseSince(cmp.Or(p.Since, "24h"), time.Now())
	if err != nil {
		return cli.Usagef("%w", err)
	}
	query := url.Values{"since": {since.Format(time.RFC3339)}}
	if p.Failed {
		query.Set("failed", "true")
	}
	return show(ctx, std, &p.adminFlags, p.JSON, "/v1/pulls/past?"+query.Encode(), printPastPulls)
}

func printPastPulls(w io.Writer, pulls []history.Pull) {
	if len(pulls) == 0 {
		fmt.Fprintln(w, "None.")
		return
	}
	fmt.Fprintln(w, "STARTED\tIMAGE\tGOT\tTOOK\tFROM\tWAITED FOR\tRESULT")
	for i := range pulls {
		p := &pulls[i]
		from := p.BytesIn
		safetext.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", p.Started.Local().Format(time.DateTime), shortImage(p.Image),
			units.Rounded(p.Bytes()), secondsText(p.Seconds), sharesText(from.Disk, from.Zone, from.OtherZone, from.Origin), waitsText(p.Waited), resultText(p))
	}
}

func secondsText(s float64) string {
	if s < 10 {
		return fmt.Sprintf("%.1fs", s)
	}
	return units.DurationText(time.Duration(math.Round(s)) * time.Second)
}

// sharesText says where bytes or pieces came from, such as "own zone 60 %, registry 40 %".
func sharesText(disk, ownZone, otherZones, registry int64) string {
	var out []string
	for _, s := range []struct {
		name string
		n    int64
	}{{"disk", disk}, {"own zone", ownZone}, {"other zones", otherZones}, {"registry", registry}} {
		if s.n > 0 {
			out = append(out, fmt.Sprintf("%s %.0f %%", s.name, 100*float64(s.n)/float64(disk+ownZone+otherZones+registry)))
		}
	}
	return cmp.Or(strings.Join(out, ", "), "-")
}

// waitsText says for which sources the client waited, the longest wait first.
func waitsText(waits []history.Wait) string {
	names := map[string]string{"origin": "registry", "peers": "peers (not delivered)", "": "missing data"}
	var out []string
	for _, w := range waits {
		who := cmp.Or(w.Host, names[w.Source], w.Source)
		if w.Source == "no_answer" {
			who += " (no answer)"
		}
		out = append(out, who+" "+secondsText(w.Seconds))
	}
	return cmp.Or(strings.Join(out, ", "), "-")
}

func resultText(p *history.Pull) string {
	text := string(p.Result)
	if p.Unchecked {
		text = uncheckedText(p)
	}
	if p.Slow {
		text += ", slow"
	}
	switch p.SecondCopy {
	case "":
	case exchange.ReasonPassedOn: // this may be the only copy
		text += ", passed on"
	case "probe":
		text += ", second copy (probe of the registry's speed)"
	default:
		text += ", second copy (" + strings.ReplaceAll(p.SecondCopy, "_", " ") + ")"
	}
	if cause := cmp.Or(p.Cause, p.Reason()); cause != "" {
		text += ": " + cause
	}
	return text
}

// uncheckedText returns the result of a pull that the registry has not confirmed.
func uncheckedText(p *history.Pull) string {
	text := "unchecked"
	if p.Result != history.Done {
		text = string(p.Result) + ", unchecked"
	}
	if p.RecordAge > 0 {
		text += " (record " + secondsText(p.RecordAge) + " old)"
	}
	return text
}

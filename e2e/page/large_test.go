package page

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/node/admin/page"
)

// Text from a peer or a registry that would change the page if it became HTML, turned the direction
// of what follows it around, or took all the room.
const attack = `<img src=x onerror="document.title='broken'">` + "\u202e"

var endless = strings.Repeat("endless", 700)

// largeMesh answers like the admin API of a node in a mesh of 1,000.
func largeMesh(t *testing.T) http.Handler {
	var peers, zones, images []any
	now := time.Now()
	for i := range 1000 {
		zone := fmt.Sprintf("zone-%d", i%8)
		p := map[string]any{
			"peer_id": fmt.Sprintf("12D3KooW%08d", i), "host": fmt.Sprintf("node-%03d", i), "version": "v1.2.0", "zone": zone,
			"seed": i < 16, "connected": i%20 == 0, "rtt_ms": 0.3 + float64(i%8)*11, "data_addr": fmt.Sprintf("10.0.%d.%d:65004", i/250, i%250), "last_seen": now,
		}
		switch i {
		case 3:
			p["gone"], p["last_seen"] = true, now.Add(-2*time.Hour) // a seed
		case 40, 80, 120:
			p["speed"] = 50 << 20
		case 160:
			p["speed"] = 1 << 20
		case 500:
			p["host"], p["version"] = attack, "v1.1.0"
		case 501:
			p["host"] = endless
		case 700:
			p["connected"] = true
		}
		peers = append(peers, p)
	}
	for i := range 8 {
		rtts := map[string]float64{}
		for j := range 8 {
			rtts[fmt.Sprintf("zone-%d", j)] = 0.3 + float64((i-j)*(i-j))
		}
		zones = append(zones, map[string]any{"zone": fmt.Sprintf("zone-%d", i), "members": 125, "seeds": 2, "zone_rtt_ms": rtts})
		images = append(images, map[string]any{"image": fmt.Sprintf("registry.example/team/app-%d:v%d", i, i), "bytes": (i*5)%8<<28 + 1<<20, "blobs": 9, "source": "pull"})
	}
	for _, name := range []string{attack, endless} {
		images = append(images, map[string]any{"image": name, "bytes": 1, "blobs": 2, "missing": 1, "source": "pull"})
	}
	pieces, steps := "", []any{}
	for i := range 2000 {
		pieces += string("zzzzzzzzoorzzz...."[(i*i+i/90)%(4+(2000-i)/143)])
	}
	for i := range 300 {
		at := now.Add(-time.Hour).Add(time.Duration(i) * 12 * time.Second)
		busy := 1 + (i*i/40)%9
		steps = append(steps, map[string]any{"start": at, "bytes_in": map[string]int{"disk": busy << 20, "zone": busy << 24, "other_zone": busy << 22, "origin": busy << 21}, "client_bytes": busy << 24, "bytes_out": busy << 25})
	}
	total := func(n int) map[string]int {
		return map[string]int{"pulled": n << 40, "origin": n << 34, "pulls": 4000 * n, "failed": n, "slow": 12}
	}
	inZone := func(zone string, b history.ZoneBytes) fleet.Host {
		return fleet.Host{Zone: zone, DayByZone: history.ByZone{zone: b}, MonthByZone: history.ByZone{zone: b.Plus(b)}}
	}
	moved := inZone("zone-4"+attack, history.ZoneBytes{Origin: 1 << 30, Served: 1 << 30})
	moved.Zone = "zone-0"
	zoneBytes := fleet.SumZoneBytes([]fleet.Host{
		inZone("zone-0", history.ZoneBytes{OtherZone: 3 << 30, Origin: 1 << 30, Served: 4 << 40}),
		inZone("zone-1", history.ZoneBytes{Served: 1 << 30}),
		inZone("zone-2", history.ZoneBytes{Origin: 1 << 30}),
		inZone("zone-3", history.ZoneBytes{OtherZone: 2 << 30, Served: 1 << 30}),
		moved,
	}, []string{"zone-1"})
	answers := map[string]any{
		"/v1/fleet": map[string]any{
			"day": total(2), "month": total(50), "zones": []any{map[string]any{"name": "zone-0", "hosts": 125, "complete": 100}},
			"zone_bytes": zoneBytes,
			"image":      map[string]any{"name": "team/app", "bytes": 100, "blobs": 3, "complete": 100, "partial": 1},
			"hosts": []any{
				map[string]any{"peer_id": "12D3KooW00000041", "host": "node-041", "trouble": []string{"a pull failed 3m ago: " + attack}},
				map[string]any{"peer_id": "12D3KooW00000042", "host": "node-042", "silent": "speaks another protocol"},
				map[string]any{"peer_id": "12D3KooWlost", "host": "shop-9", "zone": "zone-1", "lost": true, "silent": "lost, last seen 3h ago"},
				map[string]any{"peer_id": "12D3KooW00000043", "host": "node-043", "image": map[string]int{"blobs": 1, "bytes": 40}},
			},
		},
		"/v1/pulls/past": []any{
			map[string]any{
				"image": "registry.example/team/app-3:v3", "client": attack, "started": now.Add(-time.Hour), "seconds": 61, "result": "failed",
				"cause": "neither peers nor the registry sent data in time " + attack, "bytes_in": map[string]int{"zone": 700 << 20}, "waited": []any{map[string]any{"source": "", "seconds": 60}},
			},
			map[string]any{
				"image": endless, "started": now.Add(-20 * time.Hour), "seconds": 600, "result": "ok", "slow": true,
				"bytes_in": map[string]int{"zone": 70 << 20, "origin": 30 << 20}, "waited": []any{map[string]any{"source": "zone", "host": "node-160", "seconds": 500}, map[string]any{"source": "origin", "seconds": 20}},
			},
		},
		"/v1/status": map[string]any{
			"host": "web-1" + attack,
			"zone": "zone-0", "version": "v1.2.0", "addrs": []string{"/ip4/10.0.9.9/tcp/65003"}, "uptime_seconds": 90000, "zones": zones, "store": map[string]any{"bytes": 41 << 30, "capacity": 50 << 30, "blobs": 420, "pinned": 2 << 30},
			"quarantined": []any{map[string]any{"peer": "12D3KooW00000700", "why": "time-outs"}},
		},
		"/v1/peers": peers,
		"/v1/pulls": map[string]any{"trouble": "a pull failed 3m ago: the registry did not answer in time", "history_step_seconds": 10, "history": steps, "pulls": []any{map[string]any{
			"digest": "sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08", "image": "registry.example/team/app-3:v3", "size": 1 << 30, "have": 850 << 20,
			"share": 0.83, "rate": 110 << 20, "map": pieces, "bytes_in": map[string]int{"zone": 700 << 20, "other_zone": 100 << 20, "origin": 50 << 20},
		}}},
		"/v1/cache":    map[string]any{"images": images, "unnamed": map[string]int{"blobs": 3, "bytes": 5 << 20}},
		"/v1/preheats": []any{map[string]any{"id": "1", "image": "registry.example/team/app-9:v9", "state": "running", "updated_at": now, "scope": "all", "bytes": 1 << 30, "total": 3 << 30}},
		"/v1/access":   map[string]bool{"change": false},
		"/v1/doctor":   []any{map[string]any{"level": "ok", "what": "peers", "found": attack}, map[string]any{"level": "fail", "what": "disk", "found": "210 MiB free at /var/lib/meshd, no more than --min-free", "do": "free some space"}},
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := json.NewEncoder(w).Encode(answers[r.URL.Path]); err != nil {
			t.Error(err)
		}
	})
}

// In a mesh of 1,000 nodes the page shows first what needs attention: the failed check, the dead seed
// and the slow nodes. Text from elsewhere stays text. Nothing is wider than a phone.
func TestPageOfLargeMesh(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(page.Before(largeMesh(t)))
	defer server.Close()
	b := open(t, server.URL)
	b.wait(t, `document.querySelectorAll("#nodes tr").length == 22 && document.querySelectorAll("#cache tr").length == 12 && document.querySelectorAll("#wrong li").length == 6 && document.querySelectorAll("#past tr").length == 3`)
	for selector, want := range map[string]string{
		"#wrong li:nth-child(1)":      "pulls: a pull failed 3m ago: the registry did not answer in time",
		"#wrong li:nth-child(2)":      "disk: 210 MiB free",
		"#wrong li:nth-child(3)":      "shop-9 in zone-1: lost, last seen 3h ago. If it is gone for good: meshd fleet --forget shop-9",
		"#wrong li:nth-child(4)":      "node-041 10.0.0.41 in zone-1: a pull failed 3m ago: <img",
		"#wrong li:nth-child(5)":      "node-160 10.0.0.160 in zone-0: slow, it sends 1.0 MiB/s. Usual in its zone: 50.0 MiB/s",
		"#wrong li:nth-child(6)":      "node-700 10.0.2.200 in zone-4: this node requests no pieces from it",
		"#nodes tr:nth-child(2)":      "node-003 seed10.0.0.3gone for 2 h",
		"#nodes tr:nth-child(3)":      "shop-9lost, last seen 3h ago",
		"#nodes tr:nth-child(4)":      "node-04110.0.0.41in trouble",
		"#past tr:nth-child(3)":       "node-160: 8 min the registry: 20 s",
		"#fleet div:nth-child(2)":     "Read from registries 32.0 GiB 800 GiB in 30 days",
		"#fleet div:nth-child(4)":     "node-042 speaks another protocol",
		"#zone-bytes tr:nth-child(2)": "zone-0 4.0 TiB 4.0 GiB 1.0 GiB 99 % 8.0 GiB 99 %",
		"#zone-bytes tr:nth-child(3)": "zone-1 not all hosts answered ≥ 1.0 GiB ≥ 0 B ≥ 0 B unknown ≥ 0 B unknown",
		"#zone-bytes tr:nth-child(4)": "zone-2 0 B 1.0 GiB 1.0 GiB – 2.0 GiB –",
		"#zone-bytes tr:nth-child(5)": "zone-3 1.0 GiB 2.0 GiB 0 B none 4.0 GiB none",
		"#zone-bytes tr:nth-child(6)": "former zone 1.0 GiB",
		"#cache tr:nth-child(2)":      "registry.example/team/app-3:v3", // the largest
		"#mesh-totals div:last-child": "999 × v1.2.0, 1 × v1.1.0",
	} {
		// In one step: the page replaces its rows every few seconds.
		got, err := chromedp.Run(b, chromedp.Evaluate[string](fmt.Sprintf("document.querySelector(%q).innerText", selector)))
		harness.Must(t, err)
		if got = strings.Join(strings.Fields(got), " "); !strings.Contains(strings.ReplaceAll(got, " ", ""), strings.ReplaceAll(want, " ", "")) {
			t.Errorf("%s shows %q, want %q", selector, got, want)
		}
	}
	b.wait(t, `document.title.startsWith("web-1<img") && document.querySelector("h1").textContent.startsWith("meshd on web-1") && document.images.length == 0 && !document.body.textContent.includes("\u202e")`)
	b.picture(t, "large")
	b.do(t, chromedp.Evaluate[chromedp.Void](`document.querySelector("#mesh").scrollIntoView()`))
	b.picture(t, "zones")

	b.do(t, chromedp.SendKeys("#find-image", "app-3\r"))
	b.wait(t, `document.querySelectorAll("#cache tr").length == 2 && document.querySelector("#rollout").textContent.includes("100 of 4 hosts have all of team/app") && document.querySelector("#rollout").textContent.includes("node-043 40 %")`)
	b.picture(t, "images")

	b.do(t, chromedp.SendKeys("#find", "v1.1.0"))
	b.wait(t, `document.querySelectorAll("#nodes tr").length == 2 && document.querySelector("#nodes").textContent.includes("onerror")`)

	b.do(t, chromedp.EmulateViewport(360, 740, chromedp.EmulateMobile), darkColours, chromedp.Evaluate[chromedp.Void](`document.querySelector("#find").value = ""`), chromedp.SendKeys("#find", "endless"))
	b.wait(t, `document.querySelectorAll("#nodes tr").length == 2 && document.documentElement.scrollWidth <= 360`)
	b.picture(t, "phone")

	// No table has columns that a phone cuts off. That of the distances between zones may be moved.
	b.do(t, chromedp.Evaluate[chromedp.Void](`document.querySelector("#find").value = ""; document.querySelector("#find").dispatchEvent(new Event("input"))`))
	b.wait(t, `document.querySelectorAll("#nodes tr").length == 22 && [...document.querySelectorAll(".scroll")].every(e => e.closest("#distances") || e.scrollWidth <= e.clientWidth)`)
	for _, section := range []string{"pulls", "past", "zones", "zone-bytes", "nodes", "images"} {
		b.do(t, chromedp.Evaluate[chromedp.Void](`document.querySelector("#`+section+`").scrollIntoView()`))
		b.picture(t, "phone-"+section)
	}
}

// darkColours makes the browser say that its user prefers dark pages.
func darkColours(ctx context.Context, tab *chromedp.Target) (chromedp.Void, error) {
	_, err := cdp.Call(ctx, tab, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}},
	})
	return chromedp.Void{}, err
}

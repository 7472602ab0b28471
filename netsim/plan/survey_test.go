package plan

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// answers returns a node that has an answer for each path. It says nothing about other paths.
func answers(byPath map[string]string) Get {
	return func(_ context.Context, path string, out any) error {
		if text, ok := byPath[path]; ok {
			return json.Unmarshal([]byte(text), out)
		}
		return nil
	}
}

func mustSurvey(t *testing.T, q Question, byPath map[string]string) string {
	t.Helper()
	text, err := Survey(t.Context(), answers(byPath), q)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestSurveyTakesWhatTheMeshHasMeasured(t *testing.T) {
	// Each of two hosts gets half of a line of 1 MB/s, and the other half from its neighbour.
	const far = `{"zone": "b", "traffic": {"step_seconds": 10, "near": 9000000, "upload": 2000000, "steps": [
		{"at": 10, "zone": 4000000, "other_zone": 4000000, "steady": {"ms": 8000, "zone": 4000000, "other_zone": 4000000}}]}}`
	s := parse(t, mustSurvey(t, Question{Image: "v7", After: "v6"}, map[string]string{
		"/v1/fleet?image=v7&traffic=true": `{"day": {"pulled": 3000},
			"zones": [{"name": "a", "hosts": 2, "seeds": 1, "day": {"origin": 9}}, {"name": "b", "hosts": 2}],
			"hosts": [{"zone": "a"}, {"zone": "a", "seed": true}, ` + far + `, ` + far + `],
			"image": {"name": "v7", "layers": [{"digest": "base", "size": 900}, {"digest": "new", "size": 100}]}}`,
		"/v1/fleet?image=v6": `{"image": {"layers": [{"digest": "base", "size": 900}]}}`,
		"/v1/status":         `{"zone": "a", "zones": [{"zone": "b", "median_rtt_ms": 80}]}`,
		"/v1/peers":          `[{"zone": "b", "unreachable": true}]`,
	}))
	a, b := s.Zones[0], s.Zones[1]
	if a.Hosts != 1 || a.Seeds != 1 || !near(b.In, 1e6) || !near(b.Assumed.Link.Seen, 9e6) || !near(b.Limits.Upload, 2e6) || b.Unreachable != 0.5 {
		t.Errorf("zones: %+v", s.Zones)
	}
	if s.Origin.Zone != "a" || s.WAN.Pairs[0].RTT != 80e6 || s.Lacks("b") != 100 || s.Rollout().Times != 10 {
		t.Errorf("registry %+v, pairs %v, %d bytes lack, %+v", s.Origin, s.WAN.Pairs, s.Lacks("b"), s.Rollout())
	}
}

func TestSurveyOfOldNodesMarksWhatItAssumes(t *testing.T) {
	text := mustSurvey(t, Question{Image: "v7"}, map[string]string{
		"/v1/fleet?image=v7&traffic=true": `{"zones": [{"name": "", "hosts": 1}], "hosts": [{}],
			"image": {"name": "v7", "blobs": 2, "bytes": 1000}}`,
	})
	if s := parse(t, text); s.Lacks(s.Zones[0].Name) != 1000 {
		t.Errorf("layers: %v", s.Layers)
	}
	for line := range strings.Lines(text) {
		if strings.Contains(line, "seen: 0}") {
			continue
		}
		if (strings.Contains(line, "Mbit/s") || strings.Contains(line, "size:")) && !strings.Contains(line, "# assumed") {
			t.Errorf("not marked as assumed: %s", line)
		}
	}
}

func TestNamesFromTheMeshStayText(t *testing.T) {
	const name = "<script>\"x\": [%d\n\x1b[2J# \u2028"
	quoted, _ := json.Marshal(name)
	text := mustSurvey(t, Question{Image: "i"}, map[string]string{
		"/v1/fleet?image=i&traffic=true": fmt.Sprintf(`{"zones": [{"name": %s, "hosts": 1}, {"name": "null", "hosts": 1}],
			"hosts": [{}], "image": {"name": %[1]s, "blobs": 1, "bytes": 1000}}`, quoted),
	})
	p := mustPlan(t, text)
	if p.Zones[0].Name != name || p.Zones[1].Name != "null" || p.Rollout != name {
		t.Errorf("zones %+v, image %q", p.Zones, p.Rollout)
	}
	var page, table strings.Builder
	if err := p.WriteHTML(&page, []byte(text)); err != nil {
		t.Fatal(err)
	}
	if html := page.String(); strings.Contains(html, "<script") || strings.Contains(html, "://") || strings.Contains(html, "ZgotmplZ") {
		t.Errorf("the page has a script, a link or a value that was filtered out:\n%s", html)
	}
	if err := p.WriteText(&table); err != nil || strings.Contains(table.String(), "\x1b") {
		t.Errorf("table %q, error %v", &table, err)
	}
}

// The seed may read only 1 MB/s from the registry, so hosts overtake it unless they wait for peers.
func TestPlanFollowsTheSettingsOfTheMesh(t *testing.T) {
	const size = 12_000_000
	for _, row := range []struct {
		name, settings, seedLimit string
		copies                    int64 // 0: uncertain
	}{
		{"defaults", "", "0", 1},
		{"keep-in-zone", `, "keep_in_zone": true`, "0", 2},
		{"slow seed", "", "1000000", 0},
		{"slow seed and wait-for-peers", `, "wait_for_peers": true`, "1000000", 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			traffic := `"traffic": {"step_seconds": 10` + row.settings
			text := mustSurvey(t, Question{Image: "v7"}, map[string]string{
				"/v1/fleet?image=v7&traffic=true": fmt.Sprintf(`{
					"zones": [{"name": "a", "hosts": 2, "seeds": 1}, {"name": "b", "hosts": 2}],
					"hosts": [{"zone": "a", "seed": true, %[1]s, "origin": %[2]s}}, {"zone": "a", %[1]s}}, {"zone": "b"}, {"zone": "b"}],
					"image": {"name": "v7", "layers": [{"size": %[3]d}]}}`, traffic, row.seedLimit, size),
			})
			p := mustPlan(t, text)
			uncertain := strings.Contains(strings.Join(p.Notes, " "), "bytes are uncertain")
			if got := p.AsItIs.Rollout.Registry; uncertain != (row.copies == 0) || !uncertain && !near(got, row.copies*size) {
				t.Errorf("%d bytes from the registry, notes %q", got, p.Notes)
			}
		})
	}
}

func TestSurveyOfALargeMeshSaysWhatItHasMissed(t *testing.T) {
	text := mustSurvey(t, Question{}, map[string]string{
		"/v1/fleet?image=&traffic=true": `{"zones": [{"name": "a", "hosts": 2}, {"name": "b", "hosts": 4}],
			"hosts": [{"zone": "a", "unreachable": true}], "incomplete_zones": ["b"]}`,
	})
	if got := Warnings([]byte(text)); len(got) != 1 || !strings.HasPrefix(got[0], `Zone "b" may have more hosts`) {
		t.Errorf("warnings: %q", got)
	}
	if a := parse(t, text).Zones[0]; a.Unreachable != 0.5 {
		t.Errorf("a host that is no peer of the node does not count as unreachable: %+v", a)
	}
}

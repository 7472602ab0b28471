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
	// Each of two hosts gets half of a link of 1 MB/s, and the other half from its neighbour.
	const far = `{"zone": "b", "month": {"pulls": 1}, "traffic": {"step_seconds": 10, "near": 9000000, "upload": 2000000, "steps": [
		{"at": 10, "zone": 4000000, "other_zone": 4000000, "steady": {"ms": 8000, "zone": 4000000, "other_zone": 4000000}}]}}`
	s := parse(t, mustSurvey(t, Question{Image: "v7", After: "v6"}, map[string]string{
		"/v1/fleet?image=v7&traffic=true": `{"day": {"pulled": 3000},
			"zones": [{"name": "a", "hosts": 2, "seeds": 1, "day": {"origin": 9}}, {"name": "b", "hosts": 2}],
			"hosts": [{"zone": "a"}, {"zone": "a", "seed": true}, ` + far + `, {"unreachable": true, ` + far[1:] + `],
			"image": {"name": "v7", "layers": [{"digest": "base", "size": 900}, {"digest": "new", "size": 100}]}}`,
		"/v1/fleet?image=v6": `{"image": {"layers": [{"digest": "base", "size": 900}]}}`,
		"/v1/status":         `{"zone": "a", "zones": [{"zone": "b", "median_rtt_ms": 80}]}`,
	}))
	a, b := s.Zones[0], s.Zones[1]
	if a.Hosts != 2 || a.SeedsAmongHosts != 1 || a.Seeds != 0 || !near(b.In, 1e6) || !near(b.Assumed.Link.Seen, 9e6) || !near(b.Limits.Upload, 2e6) || b.Unreachable != 0.5 {
		t.Errorf("zones: %+v", s.Zones)
	}
	if s.Origin.Zone != "a" || s.WAN.Pairs[0].RTT != 80e6 || s.Lacks("b") != 100 || s.Rollout().Times != 7.5 {
		t.Errorf("registry %+v, pairs %v, %d bytes lack, %+v", s.Origin, s.WAN.Pairs, s.Lacks("b"), s.Rollout())
	}
}

func TestSurveyWithoutMeasurementsMarksWhatItAssumes(t *testing.T) {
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

// meshAnswer returns the response of /v1/fleet for a mesh such as "hhS H". Each word is a zone, and each
// letter a node: h is a host, s a seed, and ? a seed that does not answer. A capital has pulled.
func meshAnswer(mesh string, size int) string {
	var zones, hosts []string
	for i, nodes := range strings.Fields(mesh) {
		name := string(rune('a' + i))
		seeds := 0
		for _, node := range nodes {
			seed, pulls, silent := !strings.ContainsRune("hH", node), 0, ""
			if seed {
				seeds++
			}
			if strings.ContainsRune("HS", node) {
				pulls = 1
			}
			if node == '?' {
				silent = "timeout"
			}
			hosts = append(hosts, fmt.Sprintf(`{"zone": %q, "seed": %t, "month": {"pulls": %d}, "silent": %q}`, name, seed, pulls, silent))
		}
		zones = append(zones, fmt.Sprintf(`{"name": %q, "hosts": %d, "seeds": %d}`, name, len(nodes), seeds))
	}
	return fmt.Sprintf(`{"zones": [%s], "hosts": [%s], "image": {"name": "v7", "layers": [{"size": %d}]}}`,
		strings.Join(zones, ","), strings.Join(hosts, ","), size)
}

// Without meshd, each host that pulls gets a copy from the registry. With it, each zone gets one.
func TestPlanCountsSeedsThatPull(t *testing.T) {
	const size = 2_000_000
	for _, row := range []struct {
		name, mesh string
		hosts      []int // that pull, by zone
		note       string
	}{
		{"first mesh", "SHH S", []int{3, 1}, ""},
		{"first mesh before any pull", "shh s", []int{3, 1}, "assumed to pull like other hosts: 2"},
		{"first mesh after one pull", "sHh s", []int{3, 1}, "assumed to pull like other hosts: 2"},
		{"one host", "h", []int{1}, ""},
		{"one seed", "S", []int{1}, ""},
		{"only seeds", "Ss sS", []int{2, 2}, "assumed to pull like other hosts: 2"},
		{"zone without a seed", "S HH", []int{1, 2}, ""},
		{"first mesh after both ordinary hosts have pulled", "sHH s", []int{3, 1}, "assumed to pull like other hosts: 2"},
		{"too few pulls to tell", "sHHHHHHHH sH", []int{9, 2}, "assumed to pull like other hosts: 2"},
		{"seeds on machines of their own", "sHHHHHHHHH sH", []int{9, 1}, "in 30 days: 2"},
		{"seeds of both kinds", "sSHHHHHHHHH H", []int{10, 1}, "in 30 days: 1"},
		{"fleet with a site that has only a seed", "sHHHHHHHHHH s", []int{10, 1}, "in 30 days: 1. Seeds that are assumed to pull like other hosts: 1"},
		{"silent seed", "SHHHHHHHHH ?H", []int{10, 2}, "assumed to pull like other hosts: 1"},
		{"large mesh", "S" + strings.Repeat("H", 299) + " S SH", []int{300, 1, 2}, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			text := mustSurvey(t, Question{Image: "v7"}, map[string]string{"/v1/fleet?image=v7&traffic=true": meshAnswer(row.mesh, size)})
			if note := strings.Join(Warnings([]byte(text)), " "); !strings.Contains(note, row.note) || row.note == "" && note != "" {
				t.Errorf("note %q, want %q", note, row.note)
			}
			p, all := mustPlan(t, text), 0
			for i, nodes := range strings.Fields(row.mesh) {
				all += row.hosts[i]
				seeds := len(nodes) - strings.Count(strings.ToLower(nodes), "h")
				if p.Zones[i].Hosts != row.hosts[i] || p.AsItIs.Seeds[i] != seeds {
					t.Errorf("zone %d: %d hosts and %d seeds", i, p.Zones[i].Hosts, p.AsItIs.Seeds[i])
				}
				if i == 0 { // it has the registry
					continue
				}
				without, now, best := p.Without.Rollout.In[i], p.AsItIs.Rollout.In[i], p.Best.Rollout.In[i]
				if without != int64(row.hosts[i]*size) || !near(now, size) || !near(best, size) {
					t.Errorf("into zone %d: %d bytes without meshd, %d as it is, %d with the best seeds", i, without, now, best)
				}
			}
			if p.Hosts != all || p.Without.Rollout.Registry != int64(all*size) || p.AsItIs.LastS == 0 {
				t.Errorf("%d hosts, %d bytes from the registry without meshd, %.2f s", p.Hosts, p.Without.Rollout.Registry, p.AsItIs.LastS)
			}
		})
	}
}

// A host keeps its limits if it is no longer a seed, so they are no reason to change the seeds.
func TestLoneSeedKeepsItsLimits(t *testing.T) {
	p := mustPlan(t, mustSurvey(t, Question{Image: "v7"}, map[string]string{
		"/v1/fleet?image=v7&traffic=true": `{"zones": [{"name": "a", "hosts": 1, "seeds": 1}],
			"hosts": [{"zone": "a", "seed": true, "traffic": {"download": 1000000}}],
			"image": {"name": "v7", "layers": [{"size": 10000000}]}}`,
	}))
	if !near(p.AsItIs.LastS, 10) || !near(p.Best.LastS, 10) {
		t.Errorf("%.1f s as it is, %.1f s with the best seeds", p.AsItIs.LastS, p.Best.LastS)
	}
}

// The bytes of a day include manifests, so they are a little more than those of the layers.
func TestRolloutsOfADayAreRounded(t *testing.T) {
	for times, want := range map[float64]string{1.001: "1", 0.5004: "0.5", 0.001: "0.001", 2.54: "2.5", 123.4: "123", 12345: "12345"} {
		if got := rolloutsText(times); got != want {
			t.Errorf("%v: got %s, want %s", times, got, want)
		}
	}
}

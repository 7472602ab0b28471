package mesh

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// plan is the output of `meshd sim plan --json`, as far as the tests read it.
type plan struct {
	Zones   []struct{ Name string }
	Without planCase `json:"without_meshd"`
	AsItIs  planCase `json:"as_it_is"`
	Best    planCase `json:"best_seeds"`
	Advice  string
}

type planCase struct {
	Seeds       []int
	TimeAssumed bool `json:"time_assumed"`
	Rollout     struct {
		Registry int64
		Between  [][]int64
	}
}

// makePlan returns the plan of a node, and its scenario file.
func makePlan(t *testing.T, n *harness.Node, args ...string) (p plan, scenario string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "plan.yaml")
	out, err := n.Run(t, append([]string{"sim", "plan", "--json", "-o", file}, args...)...)
	harness.Must(t, err)
	harness.Must(t, json.Unmarshal([]byte(out), &p))
	text, err := os.ReadFile(file)
	harness.Must(t, err)
	return p, string(text)
}

// checkPlannedBytes plans the rollout of an image, and rolls it out. The bytes from the registry and
// into each zone must be those of the plan, within a tenth of the image.
func checkPlannedBytes(t *testing.T, m *harness.Mesh, hosts []*harness.Node, img *harness.Image) {
	t.Helper()
	p, scenario := makePlan(t, hosts[0], "--image", harness.RegistryHost+"/"+img.Repo+":"+img.Tag)
	sent, entered := m.Registry.Proxy.Counts().BlobBytes, m.BytesIntoZones(t)
	var pulls []func() error
	for _, n := range hosts {
		pulls = append(pulls, func() error { return harness.HTTPPull(t.Context(), n.Mirror(), img) })
	}
	harness.Concurrently(t, pulls...)
	for _, n := range hosts { // the next plan counts on their copies
		n.WaitUntilHas(t, img)
	}
	check := func(what string, planned, got int64) {
		if math.Abs(float64(planned-got)) > float64(img.Size)/10 {
			t.Errorf("%s, bytes %s: planned %d, got %d, with\n%s", img.Repo, what, planned, got, scenario)
		}
	}
	check("from the registry", p.AsItIs.Rollout.Registry, m.Registry.Proxy.Counts().BlobBytes-sent)
	for to, z := range p.Zones {
		var planned int64
		for from, row := range p.AsItIs.Rollout.Between {
			if from != to {
				planned += row[to]
			}
		}
		check("into "+z.Name, planned, m.BytesIntoZones(t)[z.Name]-entered[z.Name])
	}
}

func TestPlanTellsTheTruthAboutAMesh(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.SeedIn("hq"), harness.NodeIn("hq"), harness.NodeIn("east"), harness.NodeIn("east"))
	seed, hosts := m.Nodes[0], m.Nodes[1:]

	// The mesh has pulled nothing, so it knows no rate and cannot tell where the registry is.
	p, scenario := makePlan(t, hosts[0])
	if p.Advice != "" || !slices.Equal(p.Best.Seeds, p.AsItIs.Seeds) || !p.AsItIs.TimeAssumed || !p.Without.TimeAssumed || strings.Contains(scenario, "has read most") {
		t.Errorf("plan of an idle mesh: %+v, with\n%s", p, scenario)
	}

	img := m.Registry.PushImage(t, "library/new", 1, 6*harness.MiB, 2*harness.MiB)
	checkPlannedBytes(t, m, hosts, img)
	checkPlannedBytes(t, m, hosts, img) // now all hosts have it

	// The same seed gives the same first layer.
	checkPlannedBytes(t, m, hosts, m.Registry.PushImage(t, "library/next", 1, 6*harness.MiB, 3*harness.MiB))

	img = m.Registry.PushImage(t, "library/preheated", 2, 4*harness.MiB)
	seed.Preheat(t, harness.RegistryHost+"/"+img.Repo+":"+img.Tag)
	checkPlannedBytes(t, m, hosts, img)

	seed.SetLimits(t, "--origin", "80Mbit/s")
	if _, scenario := makePlan(t, hosts[0]); !strings.Contains(scenario, "seed_limits: {download: 0, upload: 0, origin: 80.00Mbit/s}") {
		t.Errorf("the limit of the seed is missing in\n%s", scenario)
	}
}

// In a first mesh, the seeds are among the hosts. The plan counts them before any pull, and after one.
func TestPlanCountsSeedsThatPull(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.SeedIn("hq"), harness.NodeIn("hq"), harness.NodeIn("hq"), harness.SeedIn("site"))
	for i, mark := range []string{"assumed", "measured"} {
		img := m.Registry.PushImage(t, "library/"+mark, int64(1+i), 4*harness.MiB)
		p, scenario := makePlan(t, m.Nodes[1], "--image", harness.RegistryHost+"/"+img.Repo+":"+img.Tag)
		marked := regexp.MustCompile(`seeds_among_hosts: 1 +# `+mark).FindAllString(scenario, -1)
		if copies := p.Without.Rollout.Registry / (4 * harness.MiB); copies != 4 || len(marked) != 2 {
			t.Errorf("%d copies without meshd, want 4 and two seeds that are %s to pull in\n%s", copies, mark, scenario)
		}
		checkPlannedBytes(t, m, m.Nodes, img)
	}
}

package spec

import (
	"slices"
	"strings"
	"testing"
)

const twoImages = `name: x
zones: [{name: a, hosts: 1}, {name: b, hosts: 1}]
layers: [{name: base, size: 100B}, {name: v1, size: 10B}, {name: v2, size: 1B}]
images: [{name: one, layers: [base, v1]}, {name: two, layers: [base, v2]}]
`

func TestRolloutsFindTheLayersOfEarlierOnes(t *testing.T) {
	runs, err := ExpandText("x.yaml", []byte(twoImages+"rollouts: [{image: two, at: 1h}, {image: one, zones: [b]}]"))
	if err != nil {
		t.Fatal(err)
	}
	var lacks []int64
	for _, s := range runs {
		lacks = append(lacks, s.Lacks("a"), s.Lacks("b"))
	}
	if want := []int64{0, 110, 101, 1}; !slices.Equal(lacks, want) {
		t.Errorf("the zones lack %v bytes, want %v", lacks, want)
	}
}

func TestMistakesInRolloutsNameTheirField(t *testing.T) {
	for field, text := range map[string]string{
		"rollouts":          twoImages,
		"rollouts[0].image": twoImages + "rollouts: [{image: three}]",
		"rollouts[0].zones": twoImages + "rollouts: [{image: one, zones: [c]}]",
		"images[0].layers":  strings.Replace(twoImages, "[base, v1]", "[v0]", 1) + "rollouts: [{image: one}]",
	} {
		if _, err := Parse("x.yaml", []byte(text)); err == nil || !strings.Contains(err.Error(), field+":") {
			t.Errorf("%s: error = %v", field, err)
		}
	}
}

// Pictures go into folders that are named after the runs.
func TestRunsWithTheSameValueHaveDifferentNames(t *testing.T) {
	runs, err := ExpandText("x.yaml", []byte(`name: x
zones: [{name: a, hosts: 1}]
layers: [{size: 1MB}]
sweep: [{field: seed, values: [1, 1], with: [{field: pull.parallel, values: [1, 2]}]}]
`))
	if err != nil || runs[0].Name == runs[1].Name {
		t.Errorf("runs %v, error %v", runs, err)
	}
}

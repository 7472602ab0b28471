//go:build !lean

package report

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/recorder"
)

// Plot can draw runs that took far longer than the bound, took no time, or never ended.
func TestPlotUnusualRuns(t *testing.T) {
	for _, r := range []*Result{
		{BoundS: 1, LastS: 90, Completed: 2, Curve: []float64{0, 90}},
		{BoundS: 1, Completed: 1, Curve: []float64{0}},
		{Completed: 1, Curve: []float64{5}},
		{BoundS: 1, Failed: 3},
		{},
	} {
		if err := Plot(t.TempDir(), r); err != nil {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

// thinAndFast is a run in which the registry sends a burst, and a thin link is full for a while.
var thinAndFast = &Result{
	Scenario: "sites zones[1].in=8Mbit/s", System: "meshd", Caption: Caption{Scenario: "sites", Variant: "link into site: 8 Mbit/s"},
	BoundS: 1, Completed: 2, Curve: []float64{0.5, 1.5},
	Series: map[string][]float64{"origin": {500e6}, "other_zone": {1e6, 1e6}},
	Pipes:  map[string][]float64{"origin": {500e6}, "into site": {1e6, 1e6, 0.5e6}},
	Links:  []LinkLoad{{Name: "origin", Peak: 1}, {Name: "into site", Peak: 1}},
}

func TestPicturesHaveWordsInSansSerifType(t *testing.T) {
	dir := t.TempDir()
	if err := Plot(dir, thinAndFast); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"completion": "with meshd", "sources": "From other zones", "links": "Link out of the registry"} {
		svg, err := os.ReadFile(filepath.Join(dir, name+".svg"))
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{want, "link into site: 8 Mbit/s", "Liberation Sans"} {
			if !strings.Contains(string(svg), text) {
				t.Errorf("%s lacks %q", name, text)
			}
		}
		for _, text := range []string{"zones[1]", "other_zone", "Liberation Serif"} {
			if strings.Contains(string(svg), text) {
				t.Errorf("%s has %q", name, text)
			}
		}
	}
}

func TestThinLinkHasItsOwnScale(t *testing.T) {
	if top := linkSeries(thinAndFast, "into site").chart(3).Y.Max; top < 8 || top > 10 {
		t.Errorf("the axis of a full link of 8 Mbit/s ends at %v", top)
	}
}

// However many and long the names are, each text stays within the margins and covers no other.
func TestTextsCoverNothing(t *testing.T) {
	for _, name := range []string{"a", strings.Repeat("a-long-name-", 9), strings.Repeat("ü", 500)} {
		for _, n := range []int{1, 7, 40} {
			r := &Result{BoundS: 1, Completed: 1, Curve: []float64{2}, Pipes: map[string][]float64{}}
			var names []string
			for i := range n {
				names = append(names, fmt.Sprint(name, i))
				r.Pipes["into "+names[i]] = []float64{1e3, 1e9}
			}
			checkTexts(t, linksPicture(name, r))
			checkTexts(t, completionPicture(name, names, slices.Repeat([]*Result{r}, n)))
		}
	}
}

func checkTexts(t *testing.T, p picture) {
	t.Helper()
	var canvas recorder.Canvas
	p.draw(draw.NewCanvas(&canvas, pictureWidth, p.height()))
	var boxes []vg.Rectangle
	for _, action := range canvas.Actions {
		text, ok := action.(*recorder.FillString)
		if !ok {
			continue
		}
		size := vg.Point{X: sans(text.Font.Size, ink).Width(text.String), Y: text.Font.Size}
		box := vg.Rectangle{Min: text.Point, Max: text.Point.Add(size)}
		if box.Min.X < margin-1 || box.Max.X > pictureWidth-margin+1 || box.Min.Y < 0 {
			t.Errorf("%q at %v is outside the margins", text.String, box)
		}
		for _, other := range boxes {
			sameColumn := box.Min.X < other.Max.X && other.Min.X < box.Max.X
			sameRow := box.Min.Y < other.Max.Y && other.Min.Y < box.Max.Y
			if sameColumn && sameRow {
				t.Errorf("%q at %v covers the text at %v", text.String, box, other)
			}
		}
		boxes = append(boxes, box)
	}
}

func TestCompletionShowsTheWholeRolloutIfHostsBeginLate(t *testing.T) {
	for r, want := range map[*Result]bool{staggered(): true, thinAndFast: false} {
		texts := textsOf(completionPicture("", []string{""}, []*Result{r}))
		if got := slices.Contains(texts, "seconds since the rollout began"); got != want {
			t.Errorf("%s has the texts %q", r.Scenario, texts)
		}
		if want && !slices.Contains(texts, "60") {
			t.Errorf("no axis reaches the last host: %q", texts)
		}
	}
}

func textsOf(p picture) []string {
	var canvas recorder.Canvas
	p.draw(draw.NewCanvas(&canvas, pictureWidth, p.height()))
	var texts []string
	for _, action := range canvas.Actions {
		if text, ok := action.(*recorder.FillString); ok {
			texts = append(texts, text.String)
		}
	}
	return texts
}

package preheat

import (
	"errors"
	"strings"
	"testing"
)

func TestParseModel(t *testing.T) {
	sum := "sha256:" + strings.Repeat("0", 64)
	for text, want := range map[string]string{
		"hf://Org/Model":               "hf://Org/Model@main",
		"hf://gpt2@v1":                 "hf://gpt2@v1",
		"hf://Org/Model@refs/pr/1":     "hf://Org/Model@refs/pr/1",
		"hf://datasets/org/set":        "hf://datasets/org/set@main",
		"hf://Org/Model@main@" + sum:   "hf://Org/Model@main@" + sum,
		"hf://":                        "",
		"hf://a/b/c":                   "",
		"hf://a/../b":                  "",
		"hf://Org/Model@main@sha256:0": "",
		"hf://Org/Model@" + "a b":      "",
	} {
		i, err := ParseImage(text, "docker.io")
		if want == "" {
			if !errors.Is(err, ErrInvalid) {
				t.Errorf("%s: %+v, %v", text, i, err)
			}
			continue
		}
		if err != nil || i.String() != want || !i.Model {
			t.Errorf("%s: %s, %v", text, i, err)
		}
		if again, err := ParseImage(i.String(), ""); err != nil || again != i {
			t.Errorf("%s: %+v and again %+v, %v", text, i, again, err)
		}
	}
}

// TestPatterns: files are selected as huggingface's own command does it.
func TestPatterns(t *testing.T) {
	files := []string{"README.md", "config.json", "a/config.json", "a/b/x.safetensors", "y.safetensors"}
	for _, row := range []struct {
		include, exclude []string
		want             string
	}{
		{nil, nil, "README.md config.json a/config.json a/b/x.safetensors y.safetensors"},
		{[]string{"*.safetensors", "config.json"}, nil, "config.json a/b/x.safetensors y.safetensors"},
		{nil, []string{"a/", "*.md"}, "config.json y.safetensors"},
		{[]string{"a/*"}, []string{"*/x.*"}, "a/config.json"},
		{[]string{"[!a]*.json"}, nil, "config.json"},
		{[]string{"?.safetensors"}, nil, "y.safetensors"},
	} {
		p := Patterns{row.include, row.exclude}
		var got []string
		for _, f := range files {
			if p.Match(f) {
				got = append(got, f)
			}
		}
		if strings.Join(got, " ") != row.want || p.Validate() != nil {
			t.Errorf("%v without %v: %v", row.include, row.exclude, got)
		}
	}
	if err := (Patterns{Include: []string{"[a"}}).Validate(); !errors.Is(err, ErrInvalid) {
		t.Error(err)
	}
}

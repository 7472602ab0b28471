package preheat

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Patterns select files of a model by their paths, as --include and --exclude of huggingface's own
// command do: * also matches slashes, and DIRECTORY/ stands for all files below it.
type Patterns struct {
	Include []string `json:"include,omitempty"` // none: all files
	Exclude []string `json:"exclude,omitempty"`
}

// maxPatterns is the maximum number of patterns of one job.
const maxPatterns = 256

// Validate checks the syntax. Errors wrap ErrInvalid.
func (p Patterns) Validate() error {
	all := slices.Concat(p.Include, p.Exclude)
	if len(all) > maxPatterns {
		return fmt.Errorf("%w: %d patterns, at most %d", ErrInvalid, len(all), maxPatterns)
	}
	for _, pattern := range all {
		if _, err := path.Match(flat.Replace(pattern), ""); err != nil || len(pattern) > maxImage {
			return fmt.Errorf("%w: pattern %.80q", ErrInvalid, pattern)
		}
	}
	return nil
}

func (p Patterns) empty() bool { return len(p.Include)+len(p.Exclude) == 0 }

func (p Patterns) equal(o Patterns) bool {
	return slices.Equal(p.Include, o.Include) && slices.Equal(p.Exclude, o.Exclude)
}

// Match reports whether the patterns select a file.
func (p Patterns) Match(file string) bool {
	file = flat.Replace(file)
	matches := func(pattern string) bool {
		if strings.HasSuffix(pattern, "/") {
			pattern += "*"
		}
		ok, _ := path.Match(flat.Replace(pattern), file)
		return ok
	}
	return (len(p.Include) == 0 || slices.ContainsFunc(p.Include, matches)) && !slices.ContainsFunc(p.Exclude, matches)
}

// flat replaces the slashes, which path.Match treats differently from other characters, and negates a
// class as path.Match wants it.
var flat = strings.NewReplacer("/", "\x00", "[!", "[^")

// choose leaves out the layers of a model that have none of the selected files.
func (p Patterns) choose(c *Contents) error {
	if p.empty() {
		return nil
	}
	m, err := oci.ParseManifest(c.Documents[0].Data)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	wanted := make(map[digest.Digest]bool)
	for _, l := range m.Layers {
		var files []struct {
			Name string `json:"rfilename"`
		}
		_ = json.Unmarshal([]byte(l.Annotations[filesAnnotation]), &files) // without names, nothing matches
		for _, f := range files {
			wanted[l.Digest] = wanted[l.Digest] || p.Match(f.Name)
		}
	}
	c.Layers = slices.DeleteFunc(c.Layers, func(l Layer) bool { return !wanted[l.Digest] })
	if len(c.Layers) == 0 {
		return fmt.Errorf("%w: no file matches", ErrUnknown)
	}
	return nil
}

// filesAnnotation of a layer has the names of its files, as JSON of package mirror/hub.
const filesAnnotation = "meshd.files"

package node

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// The functions that docs/dev/architecture.md names on the way of a cold pull are in the files that it names.
func TestColdPullIsWhereTheDocsSay(t *testing.T) {
	doc, err := os.ReadFile("../docs/dev/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\|.*\\| `([a-z/]+\\.go)` \\| (`.*`) \\|$").FindAllSubmatch(doc, -1)
	if len(rows) == 0 {
		t.Fatal("the table of functions is gone")
	}
	for _, row := range rows {
		path := string(row[1])
		source, err := os.ReadFile(filepath.Join("..", path))
		if err != nil {
			t.Error(err)
			continue
		}
		for _, name := range regexp.MustCompile(`(?:(\w+)\.)?(\w+)`).FindAllStringSubmatch(string(row[2]), -1) {
			if !regexp.MustCompile(`(?m)^func (\(.*?` + name[1] + `\) )?` + name[2] + `\(`).Match(source) {
				t.Errorf("%s has no function %s", path, name[0])
			}
		}
	}
}

// The map of the tree and the glossary name files and packages by their paths.
func TestPathsInTheMapAndTheGlossaryExist(t *testing.T) {
	path := regexp.MustCompile("`((?:cmd|deploy|dht|docs|e2e|exchange|internal|mirror|netsim|node|seed)/[\\w/.]*)`")
	for _, page := range []string{"architecture.md", "glossary.md"} {
		doc, err := os.ReadFile("../docs/dev/" + page)
		if err != nil {
			t.Fatal(err)
		}
		named := path.FindAllSubmatch(doc, -1)
		if len(named) == 0 {
			t.Errorf("%s names no path", page)
		}
		for _, match := range named {
			if _, err := os.Stat(filepath.Join("..", string(match[1]))); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
}

package main

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
)

// pages returns the text of all pages of the manual by path.
func pages(t *testing.T) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/dev/*.md", "netsim/scenarios/*.md"} {
		files, err := filepath.Glob(filepath.Join(moduleRoot, pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("no pages match %s: %v", pattern, err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			texts[file] = string(text)
		}
	}
	return texts
}

// anchors returns the names by which links find the headings of a page, as GitHub makes them.
func anchors(text string) map[string]bool {
	code := regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	found := map[string]bool{}
	for _, heading := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(code.ReplaceAllString(text, ""), -1) {
		name := regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(heading[1]), "")
		found[strings.ReplaceAll(name, " ", "-")] = true
	}
	return found
}

func TestLinksOfManualWork(t *testing.T) {
	texts := pages(t)
	for page, text := range texts {
		for _, link := range regexp.MustCompile(`\]\(([^)\s]+)\)`).FindAllStringSubmatch(text, -1) {
			if strings.Contains(link[1], "://") {
				continue
			}
			path, anchor, _ := strings.Cut(link[1], "#")
			target := page
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if anchor != "" && !anchors(texts[target])[anchor] {
				t.Errorf("%s: %s has no heading #%s", page, target, anchor)
			}
		}
	}
}

func TestReadmeLinksEveryPage(t *testing.T) {
	texts := pages(t)
	readme := texts[filepath.Join(moduleRoot, "README.md")]
	for page := range texts {
		name := "docs/" + filepath.Base(page)
		if page == filepath.Join(moduleRoot, name) && !strings.Contains(readme, "]("+name) {
			t.Errorf("README.md has no link to %s", name)
		}
	}
}

func TestWebPageLinksToTheManual(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(moduleRoot, "node", "page", "index.html"))
	if err != nil {
		t.Fatal(err)
	}
	link := regexp.MustCompile(`/meshd#([\w-]+)"[^>]*>Manual<`).FindSubmatch(page)
	if link == nil {
		t.Fatal("the web page has no link to the manual")
	}
	if readme := pages(t)[filepath.Join(moduleRoot, "README.md")]; !anchors(readme)[string(link[1])] {
		t.Errorf("README.md has no heading #%s", link[1])
	}
}

// Messages and comments in Go files and in deploy/ name only pages that exist.
func TestPagesNamedInSourcesExist(t *testing.T) {
	texts, root := pages(t), os.DirFS(moduleRoot)
	// After a directory other than "..", the path belongs to another project.
	named := regexp.MustCompile(`(?:[^\w/]|\.\./)(docs/[\w/-]+\.md)`)
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "." && (path[0] == '.' || path == "bin" || path == "dist"):
			return fs.SkipDir
		case !d.Type().IsRegular() || !strings.HasSuffix(path, ".go") && !strings.HasPrefix(path, "deploy/"):
			return nil
		}
		source, err := fs.ReadFile(root, path)
		if err != nil || !bytes.Contains(source, []byte("docs/")) {
			return err
		}
		for _, page := range named.FindAllStringSubmatch(string(source), -1) {
			if _, ok := texts[filepath.Join(moduleRoot, page[1])]; !ok {
				t.Errorf("%s names %s, which does not exist", path, page[1])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// The command lines of meshd in the code blocks of the manual are valid.
func TestCommandsInManualAreValid(t *testing.T) {
	var cmds commands
	parser, err := newParser(&cmds, cli.Streams{Out: io.Discard, Err: io.Discard}, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	valid := 0
	for page, text := range pages(t) {
		text = strings.ReplaceAll(text, "\\\n", " ")
		for _, block := range regexp.MustCompile("(?ms)^ *```\\w*$(.*?)^ *```$").FindAllStringSubmatch(text, -1) {
			for line := range strings.Lines(block[1]) {
				words := commandLine(line)
				if words == nil {
					continue
				}
				if _, err := parser.Parse(words); err != nil {
					t.Errorf("%s: %s: %v", page, strings.TrimSpace(line), err)
				}
				valid++
			}
		}
	}
	if valid < 50 {
		t.Errorf("only %d command lines found", valid)
	}
}

// commandLine returns the arguments of a line that runs meshd, or nil.
func commandLine(line string) []string {
	line, _, _ = strings.Cut(line, "#")
	found := regexp.MustCompile(`^(?:[$] )?(?:sudo )?(?:bin/)?meshd ([^|>;&]*)`).FindStringSubmatch(strings.TrimSpace(line))
	if found == nil {
		return nil
	}
	var words []string
	for _, word := range regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`).FindAllString(found[1], -1) {
		words = append(words, strings.NewReplacer(`"`, "", `'`, "").Replace(word))
	}
	return words
}

package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
)

// readFiles returns the text of the files in the repository that keep accepts, by their path from
// the module's root. It leaves out hidden directories and what the build has made.
func readFiles(t *testing.T, keep func(name string) bool) map[string]string {
	t.Helper()
	root := os.DirFS(moduleRoot)
	texts := map[string]string{}
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		hiddenOrBuilt := name[0] == '.' || name == "bin" || name == "dist"
		if d.IsDir() && hiddenOrBuilt {
			return fs.SkipDir
		}
		if !d.Type().IsRegular() || !keep(name) {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		texts[name] = string(text)
		return err
	})
	if err != nil || len(texts) == 0 {
		t.Fatalf("read %d files: %v", len(texts), err)
	}
	return texts
}

// pages returns the text of all Markdown files by path. Each path begins with moduleRoot.
func pages(t *testing.T) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for name, text := range readFiles(t, func(name string) bool { return strings.HasSuffix(name, ".md") }) {
		texts[filepath.Join(moduleRoot, name)] = text
	}
	return texts
}

var (
	codeBlock     = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	headingLine   = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor   = regexp.MustCompile(`[^\pL\pN_ -]`)
	inlineLink    = regexp.MustCompile(`\]\(([^)\s]+)(?:\s+"[^"]*")?\)`)
	referenceLink = regexp.MustCompile(`(?m)^\[[^\]]+\]: +(\S+)`)
)

// anchors returns the names by which links find the headings of a page, as GitHub makes them.
// The second heading with the same text gets the suffix -1, and so on.
func anchors(text string) map[string]bool {
	found := map[string]bool{}
	for _, heading := range headingLine.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
		title := strings.ToLower(inlineLink.ReplaceAllString(heading[1], ""))
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(title, ""), " ", "-")
		name := base
		for n := 1; found[name]; n++ {
			name = base + "-" + strconv.Itoa(n)
		}
		found[name] = true
	}
	return found
}

// pageLink is a link to a file of the repository.
type pageLink struct {
	target string // the file's path, which begins with moduleRoot
	anchor string // empty if the link names no heading
}

// linksOf returns the links of a page, except for those to other sites.
func linksOf(page, text string) []pageLink {
	var links []pageLink
	matches := slices.Concat(inlineLink.FindAllStringSubmatch(text, -1), referenceLink.FindAllStringSubmatch(text, -1))
	for _, match := range matches {
		if strings.Contains(match[1], "://") {
			continue
		}
		path, anchor, _ := strings.Cut(match[1], "#")
		target := page
		if path != "" {
			target = filepath.Join(filepath.Dir(page), path)
		}
		links = append(links, pageLink{target, anchor})
	}
	return links
}

// checkLink fails the test if a link in the file source leads to no file, or to no heading.
func checkLink(t *testing.T, texts map[string]string, source string, link pageLink) {
	t.Helper()
	if _, err := os.Stat(link.target); err != nil {
		t.Errorf("%s: %v", source, err)
	} else if link.anchor != "" && !anchors(texts[link.target])[link.anchor] {
		t.Errorf("%s: %s has no heading #%s", source, link.target, link.anchor)
	}
}

func TestLinksOfManualWork(t *testing.T) {
	texts := pages(t)
	for page, text := range texts {
		for _, link := range linksOf(page, text) {
			checkLink(t, texts, page, link)
		}
	}
}

// A reader gets from the README to every page by way of the indexes. A link from any other page
// does not count, because nobody would look for it there.
func TestIndexesOfManualLeadToEveryPage(t *testing.T) {
	texts := pages(t)
	indexes := []string{"README.md", "docs/README.md", "docs/dev/architecture.md"} // each is linked by one before it
	reached := map[string]bool{filepath.Join(moduleRoot, indexes[0]): true}
	for _, name := range indexes {
		index := filepath.Join(moduleRoot, name)
		if !reached[index] {
			t.Fatalf("no earlier index links to %s", name)
		}
		for _, link := range linksOf(index, texts[index]) {
			reached[link.target] = true
		}
	}
	for page := range texts {
		if !reached[page] {
			t.Errorf("%s is in none of the indexes %v", page, indexes)
		}
	}
}

func TestWebPageLinksToTheManual(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(moduleRoot, "node", "admin", "page", "index.html"))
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

// Go files, the Makefile and the files in deploy/ name only pages and headings that exist.
func TestPagesNamedInSourcesExist(t *testing.T) {
	texts := pages(t)
	sources := readFiles(t, func(name string) bool {
		return strings.HasSuffix(name, ".go") || strings.HasPrefix(name, "deploy/") || name == "Makefile"
	})
	// After a directory other than "..", the path belongs to another project.
	named := regexp.MustCompile(`(?:[^\w/]|\.\./)(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	for name, source := range sources {
		if !strings.Contains(source, "docs/") {
			continue
		}
		for _, match := range named.FindAllStringSubmatch(source, -1) {
			checkLink(t, texts, name, pageLink{filepath.Join(moduleRoot, match[1]), match[2]})
		}
	}
}

// The command lines of meshd in the code blocks of the manual are valid.
func TestCommandsInManualAreValid(t *testing.T) {
	valid := 0
	for page, text := range pages(t) {
		text = strings.ReplaceAll(text, "\\\n", " ")
		for _, block := range regexp.MustCompile("(?ms)^ *```\\w*$(.*?)^ *```$").FindAllStringSubmatch(text, -1) {
			for line := range strings.Lines(block[1]) {
				words := commandLine(line)
				if words == nil {
					continue
				}
				// A parser remembers which flags it has seen, and some exclude each other.
				parser, err := newParser(new(commands), cli.Streams{Out: io.Discard, Err: io.Discard}, func(int) {})
				if err != nil {
					t.Fatal(err)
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

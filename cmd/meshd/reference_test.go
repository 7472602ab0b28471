package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

var update = flag.Bool("update", false, "rewrite the reference in docs/configuration.md")

// generatedFrom is the line of docs/configuration.md after which the page is generated.
const generatedFrom = "<!-- `make generate` writes the rest of this page from the help texts of the flags. Do not edit it. -->\n"

func TestReferenceOfSettingsIsCurrent(t *testing.T) {
	path := filepath.Join(moduleRoot, "docs/configuration.md")
	intro, got, ok := strings.Cut(pages(t)[path], generatedFrom)
	if !ok {
		t.Fatalf("docs/configuration.md lacks the line %s", generatedFrom)
	}
	want := reference(t)
	if *update {
		if err := os.WriteFile(path, []byte(intro+generatedFrom+want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Error("docs/configuration.md does not match the flags of meshd run: run make generate")
	}
}

// reference returns a table of settings for each topic, in Markdown.
func reference(t *testing.T) string {
	unlisted := map[string]*kong.Flag{}
	for _, f := range settings(t) {
		unlisted[f.Name] = f
	}
	var out strings.Builder
	for _, topic := range topics {
		var links []string
		for _, page := range topic.pages {
			links = append(links, fmt.Sprintf("[%s](%[1]s)", strings.TrimPrefix(page, "docs/")))
		}
		fmt.Fprintf(&out, "\n### %s\n\nSee also %s.\n\n", topic.title, strings.Join(links, ", "))
		out.WriteString("| setting | value | default | meaning |\n|---|---|---|---|\n")
		for _, name := range topic.flags {
			if unlisted[name] == nil {
				t.Fatalf("topics.go lists --%s twice, or meshd run has no such setting", name)
			}
			out.WriteString(referenceRow(t, unlisted[name]))
			delete(unlisted, name)
		}
	}
	for name := range unlisted {
		t.Errorf("--%s has no topic: add it to cmd/meshd/topics.go and run make generate", name)
	}
	return out.String()
}

// referenceRow returns the table row of a setting. It takes the default from the help text, because
// the flag's own default may depend on the host and the user.
func referenceRow(t *testing.T, f *kong.Flag) string {
	if env := envPrefix + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_")); strings.Join(f.Envs, " ") != env {
		t.Errorf("--%s has the variables %v, but the manual's rule gives %s", f.Name, f.Envs, env)
	}
	value, byDefault := "`"+f.PlaceHolder+"`", "not set"
	if f.IsBool() {
		value, byDefault = "`true` or `false`", "`false`"
	}
	meaning, stated, ok := strings.Cut(f.Help, " Default: ")
	switch {
	case strings.HasSuffix(f.OrigHelp, " Default: ${default}."):
		byDefault = "`" + strings.ReplaceAll(f.Default, ";", "`, `") + "`"
	case ok:
		byDefault = markdown(strings.TrimSuffix(stated, "."))
	case f.HasDefault:
		t.Errorf(`--%s has a default: end its help text with "Default: ${default}."`, f.Name)
	}
	cell := strings.NewReplacer("|", `\|`).Replace // GitHub ends a cell at a bare |, even in code
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", f.Name, cell(value), cell(byDefault), cell(markdown(meaning)))
}

// literal matches what a user types in a help text: 'quoted text', flags, paths, options, and
// words with a character that Markdown would interpret.
var literal = regexp.MustCompile(`\B'[^']+'\B|[^\s(]*(--|:\w|[/=*<_~$&\[\\])(\S*[^\s.,;:)])?`)

// markdown formats the literals of a help text as code.
func markdown(help string) string {
	return literal.ReplaceAllStringFunc(help, func(s string) string { return "`" + strings.Trim(s, "'") + "`" })
}

func TestLiteralsInHelpBecomeCode(t *testing.T) {
	got := markdown("A node's 'meshd get' (--seed) takes the peers' *.DOMAIN, <name>, dns:NAME or *.")
	if want := "A node's `meshd get` (`--seed`) takes the peers' `*.DOMAIN`, `<name>`, `dns:NAME` or `*`."; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const moduleRoot = "../.."

// Each finding in docs/dev/audit.md names a test, and all these tests exist.
func TestSecurityTable(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(moduleRoot, "docs/dev/audit.md"))
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile("`([a-z0-9/]+)\\.((?:Test|Fuzz)\\w+)`")
	rows := 0
	for line := range strings.Lines(string(page)) {
		found := named.FindAllStringSubmatch(line, -1)
		if regexp.MustCompile(`^\| \d+ `).MatchString(line) {
			rows++
			if len(found) == 0 {
				t.Errorf("finding without a test: %s", line)
			}
		}
		for _, f := range found {
			if !declares(t, f[1], f[2]) {
				t.Errorf("%s has no %s", f[1], f[2])
			}
		}
	}
	if rows != 19 {
		t.Errorf("%d findings, want 19", rows)
	}
}

// declares reports whether a package has a test of that name.
func declares(t *testing.T, pkg, name string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(moduleRoot, pkg, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "\nfunc "+name+"(") {
			return true
		}
	}
	return false
}

// The source code contains none of the mistakes in this list, such as weak hashes. Packages that
// have a good reason are exempt.
func TestSourceAvoidsKnownMistakes(t *testing.T) {
	mistakes := []struct {
		what    string
		pattern *regexp.Regexp
		exempt  []string
	}{
		{"use TrimLeft or TrimRight to remove a prefix or suffix", regexp.MustCompile(`\.Trim(Left|Right)\([^,]+, "[a-zA-Z/:][^"]+"\)`), nil},
		{"use weak hashes", regexp.MustCompile(`"crypto/(md5|sha1|des|rc4)"`), []string{"cmd/meshd/", "mirror/hub/", "mirror/internal/verified/", "mirror/origin/file/", "seed/harbor/webhook.go"}}, // users may check files with old digests; git names files by SHA-1; Nexus signs with HMAC-SHA1
		{"disable the verification of certificates", regexp.MustCompile(`InsecureSkipVerify: +[^f]|InsecureSkipVerify =`), []string{"mirror/origin/certificates.go"}},
		{"compare secrets in variable time", regexp.MustCompile(`(?i)(token|password|secret) == [a-z.]*(token|password|secret)\b`), nil},
	}
	err := filepath.WalkDir(moduleRoot, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		name := strings.TrimPrefix(filepath.ToSlash(path), moduleRoot+"/")
		for _, h := range mistakes {
			if at := h.pattern.FindIndex(text); at != nil && !contains(h.exempt, name) {
				t.Errorf("%s:%d: must not %s", name, 1+strings.Count(string(text[:at[0]]), "\n"), h.what)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func contains(list []string, s string) bool {
	for _, l := range list {
		if strings.HasPrefix(s, l) {
			return true
		}
	}
	return false
}

package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

const daemonJSON = "etc/docker/daemon.json"

// Undo removes the mirror only if setup has added it.
func TestDockerUndoKeepsMirrorsOfTheUser(t *testing.T) {
	const byHand = "{\n  \"registry-mirrors\": [\"http://127.0.0.1:16\"]\n}\n"
	for name, c := range map[string]struct {
		before string
		setUp  bool
		edited string // after the setup
		want   string
	}{
		"by hand":               {byHand, false, "", byHand},
		"by hand, then setup":   {byHand, true, "", byHand},
		"slash, then setup":     {`{"registry-mirrors": ["http://127.0.0.1:16/"]}`, true, "", `{"registry-mirrors": ["http://127.0.0.1:16/"]}`},
		"by setup":              {"", true, "", ""},
		"by setup, then edited": {"", true, `{"debug": true, "registry-mirrors": ["http://127.0.0.1:16"]}`, `{"debug": true}`},
		"by setup in a file":    {`{"debug": true}`, true, "", `{"debug": true}`},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			run := func(args ...string) string {
				t.Helper()
				said, err := setUp(t, root, append([]string{"docker"}, args...)...)
				if err != nil {
					t.Fatal(err)
				}
				return said
			}
			if c.before != "" {
				tree{daemonJSON: c.before}.write(t, root)
			}
			if c.setUp {
				run()
			}
			if c.edited != "" {
				tree{daemonJSON: c.edited}.write(t, root)
			}
			said := run("--undo")
			want := tree{}
			if c.want != "" {
				want[daemonJSON] = c.want
			}
			want.check(t, "after undo", root)
			if strings.Contains(said, "it is not from setup and stays") != strings.Contains(c.before, "127.0.0.1:16") {
				t.Errorf("the output is\n%s", said)
			}
		})
	}
}

// daemon.json keeps its encoding when setup changes it.
func TestDockerEncodings(t *testing.T) {
	const before = "{\r\n  \"debug\": true,\r\n  \"data-root\": \"/srv/dück😀\",\r\n  \"x\": \"http://me:geheim@a.example\"\r\n}\r\n"
	for name, e := range map[string]encoding.Encoding{
		"UTF-8":                    encoding.Nop,
		"UTF-8 with a mark":        unicode.UTF8BOM,
		"UTF-16, little end first": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16, big end first":    unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			raw, err := e.NewEncoder().String(before)
			if err != nil {
				t.Fatal(err)
			}
			in := tree{daemonJSON: raw}
			in.write(t, root)
			said, err := setUp(t, root, "docker")
			if err != nil || !strings.Contains(said, "+  \"registry-mirrors\": [\"http://127.0.0.1:16\"]") || strings.Contains(said, "geheim") {
				t.Fatalf("%v:\n%s", err, said)
			}
			data, err := os.ReadFile(filepath.Join(root, daemonJSON))
			if err != nil {
				t.Fatal(err)
			}
			got, err := e.NewDecoder().String(string(data))
			want := strings.TrimSuffix(before, "\r\n}\r\n") + ",\r\n  \"registry-mirrors\": [\"http://127.0.0.1:16\"]\r\n}\r\n"
			if err != nil || got != want {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
			if _, err := setUp(t, root, "docker", "--undo"); err != nil {
				t.Fatal(err)
			}
			in.check(t, "after undo", root)
		})
	}
	root := t.TempDir()
	tree{daemonJSON: "\xFF\xFE{\x00\x00\xD8}\x00"}.write(t, root)
	if _, err := setUp(t, root, "docker"); err == nil || !strings.Contains(err.Error(), "invalid UTF-16") {
		t.Errorf("half a character: %v", err)
	}
}

package main

import (
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	logging "github.com/ipfs/go-log/v2"
	"go.uber.org/zap"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
)

// foreignText is what a registry or peer sends, and shownText is what the user sees of it.
const (
	foreignText = "\x1b[31mquota\u009b2J\nsecond line"
	shownText   = `\u001b[31mquota\u009b2J second line`
)

// serve starts a server that gives the same response to all requests but that for /v2/.
func serve(t *testing.T, status int, body string) (addr string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/" {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func outputOf(args ...string) (stdout, stderr string) {
	var out, err strings.Builder
	run(args, cli.Streams{Out: &out, Err: &err})
	return out.String(), err.String()
}

func quoted(text string) string {
	data, _ := json.Marshal(text)
	return string(data)
}

func TestErrorOfARegistryTakesOneLine(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	addr := serve(t, http.StatusForbidden, `{"errors":[{"code":"DENIED","message":`+quoted(foreignText)+`}]}`)
	_, got := outputOf("get", "--alone", "docker://"+addr+"/team/app:v1", "-o", filepath.Join(t.TempDir(), "image"))
	if !strings.HasSuffix(got, shownText+"\n") || strings.Count(got, "\n") != 1 {
		t.Errorf("got %q", got)
	}
}

func TestTextOfANodeIsCleanInTablesAndWholeInJSON(t *testing.T) {
	addr := serve(t, http.StatusOK, `{"images":[{"image":"app","platforms":[`+quoted(foreignText)+`]}]}`)
	command := []string{"cache", "ls", "--admin-addr", addr, "--data-dir", t.TempDir()}
	if table, err := outputOf(command...); !strings.Contains(table, shownText) {
		t.Errorf("table %q, error %q", table, err)
	}
	text, _ := outputOf(append(command, "--json")...)
	var got struct {
		Images []struct{ Platforms []string }
	}
	if err := json.Unmarshal([]byte(text), &got); err != nil || got.Images[0].Platforms[0] != foreignText || strings.Contains(text, "\u009b") {
		t.Errorf("JSON %q, %v", text, err)
	}
}

func TestDownloadToStandardOutputIsExact(t *testing.T) {
	const file = foreignText + "\x00\xff\r\n\xc2"
	if got, err := outputOf("get", "--alone", "-o", "-", "http://"+serve(t, http.StatusOK, file)+"/file"); got != file {
		t.Errorf("got %q, error %q", got, err)
	}
}

// The writers of a command cannot tell our line breaks from those of other hosts. Only
// safetext.Fprintf can.
func TestCommandsFormatThroughSafetext(t *testing.T) {
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		isManPage := filepath.Dir(path) == "usage" // it has only our own text
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || isManPage {
			return err
		}
		code, err := os.ReadFile(path)
		if strings.Contains(string(code), "fmt.Fprintf(") {
			t.Errorf("%s calls fmt.Fprintf: use safetext.Fprintf", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestLogKeepsOnlyItsOwnColours(t *testing.T) {
	entry := func(format logging.LogFormat) string {
		var out strings.Builder
		zap.New(newLogCore(format, &out)).Sugar().With("peer", foreignText).Warnw(foreignText, "err", foreignText)
		return out.String()
	}
	const field = `"\u001b[31mquota\u009b2J\nsecond line"`
	const rest = "\t" + shownText + "\t" + `{"peer": ` + field + `, "err": ` + field + "}\n"
	for format, want := range map[logging.LogFormat]string{
		logging.PlaintextOutput: "WARN" + rest,
		logging.ColorizedOutput: "\x1b[33mWARN\x1b[0m" + rest,
	} {
		if _, got, _ := strings.Cut(entry(format), "\t"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	line := entry(logging.JSONOutput)
	var got struct{ Msg, Err string }
	if err := json.Unmarshal([]byte(line), &got); err != nil || got.Msg != foreignText || got.Err != foreignText || strings.ContainsAny(line, "\x1b\u009b") {
		t.Errorf("JSON: %q, %v", line, err)
	}
}

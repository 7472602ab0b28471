package page

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/page"
)

const (
	mayChange = `document.body.classList.contains("trusted")`
	hasForm   = `document.querySelector("#login").checkVisibility()`
)

// linkOf runs `meshd page` until the test ends, and returns the link that it prints.
func linkOf(t *testing.T, n *harness.Node) string {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	cmd := n.Command(ctx, t, "page")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	out, err := cmd.StdoutPipe()
	harness.Must(t, err)
	harness.Must(t, cmd.Start())
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // returns the error of ctx
		if !cmd.ProcessState.Success() {
			t.Errorf("meshd page after Ctrl-C: %v", cmd.ProcessState)
		}
	})
	link, err := bufio.NewReader(out).ReadString('\n')
	harness.Must(t, err)
	return strings.TrimSpace(link)
}

// takePort listens at an address until stop is called, which returns the text of all requests.
func takePort(t *testing.T, addr string) (stop func() string) {
	t.Helper()
	var mu sync.Mutex
	var requests strings.Builder
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := httputil.DumpRequest(r, true)
		mu.Lock()
		defer mu.Unlock()
		requests.Write(text)
		http.Error(w, "I am not the node", http.StatusTeapot)
	}))
	harness.Must(t, s.Listener.Close())
	var err error
	s.Listener, err = net.Listen("tcp", addr)
	harness.Must(t, err)
	s.Start()
	t.Cleanup(s.Close)
	return func() string {
		s.Close() // waits for the handlers
		return requests.String()
	}
}

// Two pages stay open while the node stops and another program takes its port. That program gets
// the token neither from them, nor from what the browser has stored, nor from a command.
func TestStoppedNodeLeavesNoTokenToItsPort(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "chromium")
	n := harness.NewMesh(t, harness.NodeIn("east")).Nodes[0]
	tokenFile := filepath.Join(n.Dir, "admin.token")
	text, err := os.ReadFile(tokenFile)
	harness.Must(t, err)
	token := strings.TrimSpace(string(text))

	plain := open(t, "http://"+n.Admin())
	plain.do(t, chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`sessionStorage.setItem("token", %q)`, token)), chromedp.Reload()) // as earlier pages did
	plain.wait(t, `document.querySelector("#read-only").checkVisibility() && sessionStorage.length == 0 && !`+hasForm)
	relayed := open(t, linkOf(t, n))
	relayed.wait(t, mayChange+` && sessionStorage.length + localStorage.length + document.cookie.length == 0`)

	harness.Must(t, n.Terminate(t, harness.ClientTimeout))
	stop := takePort(t, n.Admin())
	plain.wait(t, `document.querySelector("#error").textContent.includes("I am not the node")`)
	relayed.wait(t, `document.querySelector("#error").textContent.includes("has not proven")`)
	for _, args := range [][]string{{"status"}, {"status", "--admin-token-file", tokenFile}, {"pin", "nginx"}, {"page"}} {
		if out, err := n.Run(t, args...); err == nil {
			t.Errorf("meshd %v: %s", args, out)
		}
	}
	if got := stop(); strings.Contains(got, token) || strings.Contains(got, "Authorization") || strings.Contains(got, ".localhost") {
		t.Errorf("the other program has got a secret:\n%s", got)
	}

	n.Start(t)
	relayed.do(t, chromedp.Reload())
	relayed.wait(t, mayChange)
}

// With the operator's certificate the browser knows who listens, so the page takes the token.
func TestPageTakesTokenOverHTTPS(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	const token = "0123456789abcdef"
	access := admin.Route{Method: "GET", Path: "/v1/access", Handle: func(w http.ResponseWriter, r *http.Request) error {
		return admin.WriteJSON(w, http.StatusOK, map[string]bool{"change": admin.Trusted(r)})
	}}
	s := httptest.NewTLSServer(page.Before(admin.New(admin.Guard{Token: token, OpenRead: true}, []admin.Route{access})))
	t.Cleanup(s.Close)
	b := open(t, s.URL, chromedp.IgnoreCertErrors)
	b.wait(t, hasForm)
	b.do(t, chromedp.SendKeys("#token", "wrong\r"))
	b.wait(t, `document.querySelector("#error").textContent.includes("not the admin token")`)
	b.do(t, chromedp.SendKeys("#token", token+"\r"))
	b.wait(t, mayChange)
	b.do(t, chromedp.SendKeys("#forget", "\r"))
	b.wait(t, hasForm+" && sessionStorage.length == 0")
}

package seeds

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestExpiredPasswordIsReportedAndLocksNoAccount(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t)
	tokens := harness.StartTokenServer(t, m.Net)
	guarded := m.Registry.StartSecond(t, m.Net, tokens.RegistryConfig())
	login := filepath.Join(t.TempDir(), "login")
	harness.Must(t, os.WriteFile(login, []byte(harness.User+":expired"), 0o600))
	m.Flags = append(m.Flags, "--registry", harness.GuardedHost+"="+guarded.URL()+",credentials="+login)
	m.Registry.PushImage(t, "team/app", 1, harness.MiB)
	image := harness.GuardedHost + "/team/app:latest"
	m.Flags = append(m.Flags, "--preheat-image", image)
	began := time.Now()
	m.Start(t, slices.Repeat([]harness.NodeSpec{harness.NodeIn("one")}, 6)...)

	for _, n := range slices.Concat(m.Nodes, m.Nodes) {
		wantLoginCheck(t, n, "fail", login)
	}
	failed := 0
	requests, _ := tokens.Requests()
	for request, count := range requests {
		if strings.HasPrefix(request, harness.User) {
			failed += count
		}
	}
	if limit := 5 + 2*int(time.Since(began)/time.Minute); failed > limit {
		t.Errorf("%d failed logins, want at most %d", failed, limit)
	}

	harness.Must(t, os.WriteFile(login, []byte(harness.User+":"+harness.Password), 0o600))
	for _, n := range m.Nodes {
		wantLoginCheck(t, n, "ok", "")
	}
	m.Nodes[5].Preheat(t, image)
}

func wantLoginCheck(t *testing.T, n *harness.Node, level, advice string) {
	t.Helper()
	var checks []struct{ Level, What, Found, Do string }
	harness.Must(t, harness.GetJSON("http://"+n.Admin()+"/v1/doctor", &checks))
	for _, c := range checks {
		if c.What == "login "+harness.GuardedHost && c.Level == level && strings.Contains(c.Do, advice) {
			return
		}
	}
	t.Errorf("%s: want %q for the login, got %+v", n.Host, level, checks)
}

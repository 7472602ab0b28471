package seeds

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// keepJob is a line of `meshd preheat --keep --wait --json`.
type keepJob struct {
	State, Reason string
	Nodes         []struct{ Name, State, Reason, Do, Note string }
}

// keepAndWait runs that command, and checks that its exit code fits its output.
func keepAndWait(t *testing.T, n *harness.Node, args ...string) (j keepJob) {
	t.Helper()
	out, err := n.Run(t, append([]string{"preheat", "--keep", "--wait", "--json"}, args...)...)
	if json.Unmarshal([]byte(out), &j) != nil || (err == nil) != (j.State == "succeeded") {
		t.Errorf("want a job and an exit code that fits it, got %s, error %v", out, err)
	}
	return j
}

// about returns all that the job says about a node.
func (j keepJob) about(n *harness.Node) string {
	for _, node := range j.Nodes {
		if node.Name == n.Host {
			return fmt.Sprintf("%s: %s%s -> %s", node.State, node.Reason, node.Note, node.Do)
		}
	}
	return ""
}

// keptChecks returns what `meshd doctor` says about kept images, once no check is pending.
func keptChecks(t *testing.T, n *harness.Node) (text string) {
	t.Helper()
	n.WaitFor(t, "the checks of kept images", time.Minute, func() error {
		out, _ := n.Run(t, "doctor", "--json") // other checks may fail
		var checks []struct{ Level, What, Found, Do string }
		err := json.Unmarshal([]byte(out), &checks)
		text = ""
		for _, c := range checks {
			if c.What == "kept images" {
				text += fmt.Sprintf("%s: %s -> %s\n", c.Level, c.Found, c.Do)
			}
		}
		if strings.HasPrefix(text, "skip") {
			return fmt.Errorf("doctor says %s", text)
		}
		return err
	})
	return text
}

// wantWords checks that a text begins with a level or state, and has all the words.
func wantWords(t *testing.T, text, first string, words ...string) {
	t.Helper()
	t.Log(text)
	lacks := func(word string) bool { return !strings.Contains(text, word) }
	if !strings.HasPrefix(text, first) || slices.ContainsFunc(words, lacks) {
		t.Errorf("got %q, want %s with %q", text, first, words)
	}
}

func restart(t *testing.T, n *harness.Node) {
	t.Helper()
	harness.Must(t, n.Terminate(t, time.Minute))
	n.Start(t)
}

// Each node but the first has one fault. Preheat and doctor name it until it is mended.
func TestNodesSayWhyTheyCannotKeepAnImage(t *testing.T) {
	t.Parallel()
	const image, password = harness.BasicHost + "/team/secret:latest", harness.User + ":" + harness.Password
	m := harness.PrepareMesh(t, "--min-free", "0")
	private := m.Registry.StartSecond(t, m.Net, harness.BasicAuthConfig(t))
	m.Registry.PushImage(t, "team/secret", 1, 3*harness.MiB)
	registry := "--registry=" + harness.BasicHost + "=" + private.URL()
	writeLogin := func(n *harness.Node, login string) {
		harness.Must(t, os.WriteFile(n.Dir+".login", []byte(login), 0o600))
	}
	list := func(n *harness.Node) string { return filepath.Join(n.Dir, "kept") }
	causes := []struct {
		name    string
		flags   func(right string) []string // if the fault is in the flags
		damage  func(*harness.Node)         // if it comes while the node runs
		why, do string
	}{
		{
			name: "no credentials", why: "refused by the registry", do: "credentials=FILE",
			flags: func(string) []string { return []string{registry} },
		},
		{
			name: "unknown registry", why: "registry not allowed", do: "add the registry",
			flags: func(string) []string { return nil },
		},
		{
			name: "small cache", why: "no room", do: "--cache-size",
			flags: func(right string) []string { return []string{right, "--cache-size=2MiB"} },
		},
		{
			name: "wrong password", why: "refused by the registry", do: "credentials=FILE",
			damage: func(n *harness.Node) { writeLogin(n, harness.User+":expired") },
		},
		{
			name: "damaged credentials", why: "cannot read the node's credentials", do: "repair the file",
			damage: func(n *harness.Node) { writeLogin(n, "") },
		},
		{
			name: "list not writable", why: "cannot write the list", do: "--data-dir",
			damage: func(n *harness.Node) { harness.Must(t, os.Mkdir(list(n), 0o700)) },
		},
	}
	mended := false
	m.FlagsOf = func(n *harness.Node) []string {
		writeLogin(n, password)
		right := registry + ",credentials=" + n.Dir + ".login"
		i := slices.Index(m.Nodes[1:], n)
		if mended || i < 0 || causes[i].flags == nil {
			return []string{right}
		}
		return causes[i].flags(right)
	}
	m.Start(t, slices.Repeat([]harness.NodeSpec{harness.NodeIn("one")}, 1+len(causes))...)
	owner, others := m.Nodes[0], m.Nodes[1:]
	for i, c := range causes {
		if c.damage != nil {
			c.damage(others[i])
		}
	}

	refused := keepAndWait(t, others[0], image)
	wantWords(t, refused.State+": "+refused.Reason, "failed", causes[0].why, causes[0].do)
	job := keepAndWait(t, owner, image)
	wantWords(t, job.about(owner), "succeeded")
	for i, c := range causes {
		t.Run(c.name, func(t *testing.T) {
			wantWords(t, job.about(others[i]), "failed", c.why, c.do)
			wantWords(t, keptChecks(t, others[i]), "fail", c.why, c.do)
		})
	}
	var withoutToken any
	harness.Must(t, harness.GetJSON("http://"+others[0].Admin()+"/v1/doctor", &withoutToken))
	if text := fmt.Sprint(withoutToken); strings.Contains(text, "team/secret") || !strings.Contains(text, causes[0].why) {
		t.Errorf("without the token, want the cause but not the name: %s", text)
	}

	mended = true
	for i, n := range others {
		if causes[i].flags != nil {
			restart(t, n)
		} else {
			writeLogin(n, password)
			harness.Must(t, os.Remove(list(n)))
		}
		n.WaitFor(t, "the end of the finding", time.Minute, func() error {
			if text := keptChecks(t, n); strings.HasPrefix(text, "fail") {
				return fmt.Errorf("%s: doctor says %s", causes[i].name, text)
			}
			return nil
		})
	}
	m.WaitJoined(t)
	before := private.Proxy.Counts()
	wantWords(t, keepAndWait(t, owner, image).State, "succeeded")
	after := private.Proxy.Counts()
	t.Logf("manifests: %d GETs, %d HEADs", after.Manifests-before.Manifests, after.ManifestHeads-before.ManifestHeads)

	private.Proxy.SetBehaviour(harness.Behaviour{Status: http.StatusServiceUnavailable})
	wantWords(t, keptChecks(t, owner), "ok")
	restart(t, owner)
	if text := keptChecks(t, owner); strings.Contains(text, "fail:") {
		t.Errorf("after a restart in an outage: %s", text)
	}
}

func TestKeptImagesMustFitTogetherAndHaveNodes(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--min-free", "0", "--cache-size", "5MiB")
	n := m.StartStandalone(t)
	m.Registry.PushImage(t, "library/first", 1, 3*harness.MiB)
	m.Registry.PushImage(t, "library/second", 2, 3*harness.MiB)
	wantWords(t, keepAndWait(t, n, "first", "--scope", "seeds").about(n), "failed", "not in the scope", "--scope")
	wantWords(t, keepAndWait(t, n, "first").State, "succeeded")
	wantWords(t, keepAndWait(t, n, "second").about(n), "failed", "all kept images", "--cache-size")
	wantWords(t, keptChecks(t, n), "fail", "all kept images", "--cache-size")
	_, err := n.Run(t, "preheat", "unkeep", "first")
	harness.Must(t, err)
	wantWords(t, keptChecks(t, n), "ok")

	m.Flags = append(m.Flags, "--preheat-image", "unknown.test/app")
	restart(t, n)
	wantWords(t, keptChecks(t, n), "fail", "unknown.test/app", "registry not allowed")
}

func TestOnlyNodesWithATokenKeepAGatedModel(t *testing.T) {
	t.Parallel()
	hub, err := hubtest.New()
	harness.Must(t, err)
	t.Cleanup(hub.Close)
	for _, name := range []string{"open", "gated"} {
		hub.Add("models/org/"+name, hubtest.Repository{Gated: name == "gated", Tokens: []string{"secret"}})
		hub.Commit("models/org/"+name, "main", map[string][]byte{"config.json": []byte(name)})
	}
	m := harness.PrepareMesh(t, "--min-free", "0")
	token := filepath.Join(m.Dir, "token")
	harness.Must(t, os.WriteFile(token, []byte("secret"), 0o600))
	m.FlagsOf = func(n *harness.Node) []string {
		if n == m.Nodes[2] {
			return []string{"--registry", "huggingface.co=" + hub.URL}
		}
		return []string{"--registry", "huggingface.co=" + hub.URL + ",credentials=" + token}
	}
	m.Start(t, harness.SeedIn("one"), harness.NodeIn("one"), harness.NodeIn("one"))
	wantWords(t, keepAndWait(t, m.Nodes[0], "hf://org/open").State, "succeeded")
	job := keepAndWait(t, m.Nodes[0], "hf://org/gated")
	wantWords(t, job.about(m.Nodes[1]), "succeeded")
	wantWords(t, job.about(m.Nodes[2]), "failed", "credentials=FILE")
	wantWords(t, keptChecks(t, m.Nodes[2]), "fail", "org/gated", "credentials=FILE")
	m.Nodes[0].Preheat(t, "hf://org/gated", "--scope", "all") // without --keep, having it is enough
}

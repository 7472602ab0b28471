//go:build linux

package chaos

import (
	"slices"
	"strings"

	"github.com/meshd-project/meshd/e2e/harness"
)

var (
	// blameWords are the messages with which a node blames a peer.
	blameWords = []string{"peer quarantined", "piece rejected", "peer has signed a wrong hash"}
	// detourWords are the messages of a node that has given up waiting for the mesh. The client
	// notices only that its pull is late.
	detourWords = []string{"the mesh does not deliver", "the mesh did not deliver a file", "blob failed midway"}
)

func containsAny(s string, words []string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(s, w) })
}

// logReader remembers how many bytes of the log of each process were read.
type logReader map[*harness.Process]int

// news returns the complete lines that a process has logged since the last call.
func (r logReader) news(p *harness.Process) string {
	text := p.Output()[r[p]:]
	text = text[:strings.LastIndexByte(text, '\n')+1]
	r[p] += len(text)
	return text
}

// checkNodes fails the test if a node has ended, or has logged something that must not happen.
func (e *episode) checkNodes() {
	for _, n := range e.mesh.Nodes {
		if !n.Running() {
			e.t.Errorf("%s has ended: %v", n.Name, n.Err)
		}
		news := e.logs.news(n.Process)
		for line := range strings.Lines(news) {
			switch {
			case containsAny(line, crashWords), strings.Contains(line, "panic serving"):
				e.t.Errorf("%s panics: %.2000s", n.Name, news[strings.Index(news, line):])
			case containsAny(line, blameWords) && containsAny(line, e.badIDs):
				e.counts.add("complaints about the damaged peer")
			case containsAny(line, blameWords):
				e.errorf("%s blames an honest peer: %s", n.Name, line)
			case containsAny(line, detourWords) && strings.Contains(line, "clear/"):
				e.errorf("%s delayed a pull that has nothing to do with the fault: %s", n.Name, line)
			}
		}
	}
}

// pastPull is a pull as /v1/pulls/past lists it.
type pastPull struct{ Client, Image, Result, Cause string }

// checkListed fails the test unless the nodes list each pull that got every byte as ok.
func (e *episode) checkListed() {
	for _, n := range e.mesh.Nodes {
		var mine []pastPull
		e.await(n.Name+" to list its complete pulls as ended", func() (ended bool) {
			mine, ended = e.listedAt(n)
			return ended
		})
		for _, p := range mine {
			if p.Result != "ok" {
				e.errorf("%s lists a pull that got every byte as %q: %+v", n.Name, p.Result, p)
			}
		}
	}
}

// listedAt returns what a node lists about the complete visits to it, and whether it lists all of
// them as ended.
func (e *episode) listedAt(n *harness.Node) (mine []pastPull, ended bool) {
	var all []pastPull
	if harness.GetJSON("http://"+n.Admin()+"/v1/pulls/past", &all) != nil {
		return nil, false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	ended = true
	for _, v := range e.complete {
		if v.node != n {
			continue
		}
		p := pastPull{Client: v.agent, Result: "missing"}
		if i := slices.IndexFunc(all, func(p pastPull) bool { return p.Client == v.agent }); i >= 0 {
			p = all[i]
		}
		mine = append(mine, p)
		ended = ended && p.Result != "running" && p.Result != "missing"
	}
	return mine, ended
}

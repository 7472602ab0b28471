//go:build linux

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// The stages of a pull work at the same time, each on other pieces. Some can use only one core for a
// blob. With enough cores, the longest of these decides how fast the pull is.

// serialStages has those stages, and the functions whose time they consist of.
var serialStages = map[string][]string{
	"hashing in order":      {"exchange.(*originFetch).hashPieces", "store.(*hasher).run"},
	"reading the registry":  {"exchange.(*originFetch).readPieces"},
	"writing the file":      {"os.(*File).WriteAt"}, // the kernel locks it
	"sending to the client": {"exchange.(*Reader).WriteTo"},
	"deciding":              {"exchange.(*Exchange).runLoop"},
}

const (
	manyCores = 16
	// profileSeconds is how long a node is profiled. The pull has to end before that.
	profileSeconds = 10
)

// BenchmarkSerialShare finds the longest serial stage of a pull in a profile of the node that pulls.
// It calculates from that how fast the pull would be on 16 cores, if network and disk kept up.
func BenchmarkSerialShare(b *testing.B) {
	l := serveLayer(b)
	var rows []table.Row
	for _, pull := range []string{"cold pull", "pull from a peer"} {
		rows = append(rows,
			table.Row{What: pull + ", longest serial stage", Unit: "% of the node's CPU"},
			table.Row{What: fmt.Sprintf("%s, calculated speed on %d cores", pull, manyCores), Unit: "MB/s"})
	}
	inTurns(b, rows, func(program string, f figures) {
		nodes, stop := startNodes(b, l.net, 2, program)
		defer stop()
		for i, node := range nodes {
			share, speed := rows[2*i].What, rows[2*i+1].What
			useMemoryFor(b, node.Mesh.Dir, l.size)
			functions := profile(b, node, func() { curl(b, "http://"+node.Mirror()+l.path) })
			stage, serial := longestStage(b, functions)
			b.Logf("%s: %s", share, stage)
			f.note(share, 100*serial/functions[wholeProfile])
			f.note(speed, float64(l.size)/1e6/max(serial, functions[wholeProfile]/manyCores))
		}
	})
}

// longestStage returns the serial stage that takes the most seconds in a profile.
func longestStage(b *testing.B, functions map[string]float64) (name string, seconds float64) {
	for stage, parts := range serialStages {
		var sum float64
		for _, function := range parts {
			sum += functions[function]
		}
		if sum > seconds {
			name, seconds = stage, sum
		}
	}
	if name == "" {
		b.Fatal("the profile has no function of serialStages")
	}
	return name, seconds
}

// wholeProfile is the key for all of a profile's time.
const wholeProfile = ""

// topLine matches a line of `go tool pprof -top`: a function's own time, that with its callees, its name.
var topLine = regexp.MustCompile(`(?m)^ *([\d.]+)(?:ms)? +\S+% +\S+% +([\d.]+)ms +\S+% +(\S+)`)

// profile profiles a node while do runs. It returns the processor time of each function with its
// callees, in seconds.
func profile(b *testing.B, n *harness.Node, do func()) map[string]float64 {
	token, err := os.ReadFile(filepath.Join(n.Dir, "admin.token"))
	harness.Must(b, err)
	file, fetched := filepath.Join(b.TempDir(), "cpu.pprof"), make(chan error, 1)
	go func() {
		_, err := harness.Run("curl", "-sSfo", file, "-H", "Authorization: Bearer "+strings.TrimSpace(string(token)),
			fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", n.Admin(), profileSeconds))
		fetched <- err
	}()
	do()
	if len(fetched) > 0 {
		b.Fatalf("the profile has ended before the pull (%v): set MESHD_BENCH_MIB lower", <-fetched)
	}
	harness.Must(b, <-fetched)
	top, err := harness.Run("go", "tool", "pprof", "-top", "-unit=ms", "-nodefraction=0", file)
	harness.Must(b, err)
	functions := make(map[string]float64)
	for _, line := range topLine.FindAllStringSubmatch(top, -1) {
		own, _ := strconv.ParseFloat(line[1], 64) // topLine admits only numbers
		all, _ := strconv.ParseFloat(line[2], 64)
		functions[wholeProfile] += own / 1000
		functions[filepath.Base(line[3])] = all / 1000
	}
	return functions
}

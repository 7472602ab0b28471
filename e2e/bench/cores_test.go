//go:build linux

package bench

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

// On loopback, the processor time of a server depends mostly on the cores on which it and its
// client run. If they run on two cores, most packets wake a sleeping core. If they share a core,
// packets wait for the client. The kernel tends to put a server with one thread on its client's
// core, and one with several threads on another. A benchmark that compares two servers therefore
// gives both the same cores.

// cores returns the cores that this process may use.
func cores(t testing.TB) []int {
	t.Helper()
	var set unix.CPUSet
	harness.Must(t, unix.SchedGetaffinity(0, &set))
	var list []int
	for i := range 1024 {
		if set.IsSet(i) {
			list = append(list, i)
		}
	}
	return list
}

// pin makes processes run only on the given cores. It holds for their present threads and those
// that they start later.
func pin(t testing.TB, cores []int, pids ...int) {
	t.Helper()
	var set unix.CPUSet
	for _, c := range cores {
		set.Set(c)
	}
	for _, pid := range pids {
		tasks, err := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
		harness.Must(t, err)
		for _, task := range tasks {
			tid, err := strconv.Atoi(task.Name())
			harness.Must(t, err)
			if err := unix.SchedSetaffinity(tid, &set); err != nil && err != unix.ESRCH { // ESRCH: the thread has ended
				t.Fatalf("pin thread %d: %v", tid, err)
			}
		}
	}
}

// processTree returns the ids of a process and of the children of its first thread, such as
// nginx's workers.
func processTree(t testing.TB, p *harness.Process) []int {
	t.Helper()
	pid := p.Cmd.Process.Pid
	out, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/task/" + strconv.Itoa(pid) + "/children")
	harness.Must(t, err)
	pids := []int{pid}
	for field := range strings.FieldsSeq(string(out)) {
		child, err := strconv.Atoi(field)
		harness.Must(t, err)
		pids = append(pids, child)
	}
	return pids
}

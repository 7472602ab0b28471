package exchange

import (
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// hostMeter measures what the core has to know about this host. Only the event loop uses it.
type hostMeter struct {
	at           swarm.Time    // of the last measurement
	used, waited time.Duration // what processorTime returned then
	ticks        machineTicks  // what readMachineTicks returned then
	recent       usage
}

// usage sums up how the processors were used during a session. Older measurements decay, so the
// last seconds count most. All fields are in seconds.
type usage struct {
	used, waited float64 // by this process
	loaded       float64 // passed, multiplied by the load of the machine
	passed       float64
}

const (
	hostInterval = 250 * time.Millisecond // between two measurements
	hostSpan     = time.Second            // the age at which a measurement counts for a third
	assumedWork  = time.Second            // until the first measurement: a host is often busy when a pull begins

	// Below easyLoad the processors do not slow this node down. From fullLoad on, all of its work
	// counts.
	easyLoad, fullLoad = 0.6, 0.85
)

// measureHost returns how busy this host is and how fast this node may read from origins. due is
// false if the last measurement is less than hostInterval old. After a pause between sessions the
// measurement starts again, and the host counts as busy until the next one.
func (x *Exchange) measureHost() (ev swarm.HostMeasured, due bool) {
	m, now := &x.loop.meter, x.now()
	passed := now.Sub(m.at)
	if passed < hostInterval {
		return ev, false
	}
	used, waited := processorTime(filepath.Join(x.cfg.ProcDir, "self", "task"))
	ticks := readMachineTicks(filepath.Join(x.cfg.ProcDir, "stat"))
	if passed > 2*hostSpan {
		m.recent, ev.Work = usage{}, assumedWork
	} else {
		m.recent.add(passed, used-m.used, waited-m.waited, ticks.loadSince(m.ticks))
		ev.Work = m.recent.work(runtime.GOMAXPROCS(0))
	}
	m.at, m.used, m.waited, m.ticks = now, used, waited, ticks
	for _, limit := range []int64{x.cfg.Limits.Download.Rate(), x.cfg.Limits.Origin.Rate()} {
		if limit > 0 && (ev.Limit == 0 || limit < ev.Limit) {
			ev.Limit = limit
		}
	}
	ev.Budget = x.cfg.Limits.Zone.Rate()
	return ev, true
}

// add counts a measurement. used and waited are negative if a thread has ended.
func (u *usage) add(passed, used, waited time.Duration, load float64) {
	old := math.Exp(-float64(passed) / float64(hostSpan))
	u.used, u.waited = old*u.used+max(used, 0).Seconds(), old*u.waited+max(waited, 0).Seconds()
	u.loaded, u.passed = old*u.loaded+load*passed.Seconds(), old*u.passed+passed.Seconds()
}

// work returns how much processor time this process needs in each second, to the extent that the
// processors slow it down. They do if the machine is fully loaded, if the process fills the
// processors that it may use, or if it mostly waits for them, as under a quota.
func (u usage) work(processors int) time.Duration {
	work := (u.used + u.waited) / u.passed
	if work == 0 {
		return 0
	}
	load := max(u.loaded/u.passed, work/float64(processors), u.waited/(u.used+u.waited))
	share := min(max((load-easyLoad)/(fullLoad-easyLoad), 0), 1)
	return time.Duration(share * work * float64(time.Second))
}

// machineTicks is the time of all processors of the machine so far, and the idle part of it.
type machineTicks struct{ all, idle int64 }

// readMachineTicks reads the first line of /proc/stat. It returns zeros if there is none.
func readMachineTicks(path string) (t machineTicks) {
	line, _, _ := strings.Cut(readStart(path), "\n")
	const idle, steal = 4, 8 // columns; those after steal count time that is in earlier ones too
	words := strings.Fields(line)
	for i := 1; i < len(words) && i <= steal; i++ {
		n, _ := strconv.ParseInt(words[i], 10, 64)
		if t.all += n; i == idle {
			t.idle = n
		}
	}
	return t
}

// loadSince returns the share of the time in which the processors were not idle; 1 if that is unknown.
func (t machineTicks) loadSince(old machineTicks) float64 {
	if t.all <= old.all {
		return 1
	}
	return 1 - float64(t.idle-old.idle)/float64(t.all-old.all)
}

// processorTime returns how long the threads of a process have used a processor so far, and how
// long they have waited for one. It reads the directory in which Linux describes the threads. On
// other systems both results are 0.
func processorTime(threads string) (used, waited time.Duration) {
	list, _ := os.ReadDir(threads)
	for _, thread := range list {
		words := strings.Fields(readStart(filepath.Join(threads, thread.Name(), "schedstat")))
		if len(words) > 1 {
			ran, _ := strconv.ParseInt(words[0], 10, 64)
			queued, _ := strconv.ParseInt(words[1], 10, 64)
			used, waited = used+time.Duration(ran), waited+time.Duration(queued)
		}
	}
	return used, waited
}

// readStart returns the start of a file in /proc, or "" if it cannot be read. It needs three system
// calls where os.ReadFile needs ten, and the event loop calls it for every thread.
func readStart(path string) string {
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer func() { _ = syscall.Close(fd) }()
	var buf [256]byte // holds a line with ten numbers
	n, _ := syscall.Read(fd, buf[:])
	return string(buf[:max(n, 0)])
}

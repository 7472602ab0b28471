package history

import (
	"encoding/json"
	"sync"
	"time"
)

// Total is what a node did in some time.
type Total struct {
	Pulled int64 `json:"pulled"` // bytes that clients on this host got
	Origin int64 `json:"origin"` // bytes that this node read from registries, for whomever
	Pulls  int64 `json:"pulls"`  // pulls that ended
	Failed int64 `json:"failed"`
	Slow   int64 `json:"slow"`
	// Bypassed counts the pulls that have bypassed the node. They are not in Pulls.
	Bypassed int64 `json:"bypassed,omitempty"`
}

// Add adds another total.
func (t *Total) Add(o Total) {
	t.Pulled += o.Pulled
	t.Origin += o.Origin
	t.Pulls += o.Pulls
	t.Failed += o.Failed
	t.Slow += o.Slow
	t.Bypassed += o.Bypassed
}

// hourly is what Totals keeps of an hour.
type hourly struct {
	Total
	Zones ByZone `json:"zones,omitempty"`
}

func (h *hourly) add(o hourly) {
	h.Add(o.Total)
	if h.Zones == nil {
		h.Zones = ByZone{}
	}
	h.Zones.add(o.Zones)
}

// Totals has the Total of each hour of the last 30 days. The zero value is empty. All methods may be
// called from any goroutine.
type Totals struct {
	mu    sync.Mutex
	hours map[int64]hourly // by hours since 1970
	all   Total            // since the start of the process

	restored bool
}

const hour = int64(time.Hour / time.Second)

func (t *Totals) add(now time.Time, n Total) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addToHour(now.Unix()/hour, hourly{Total: n})
	t.all.Add(n)
}

// addToHour adds to an hour. If that hour is new, it drops those that are too old. mu is held.
func (t *Totals) addToHour(at int64, n hourly) {
	if t.hours == nil {
		t.hours = make(map[int64]hourly)
	}
	if _, ok := t.hours[at]; !ok {
		for old := range t.hours {
			if at-old > int64(Keep/time.Hour) {
				delete(t.hours, old)
			}
		}
	}
	sum := t.hours[at]
	sum.add(n)
	t.hours[at] = sum
}

// addPull counts a pull.
func (t *Total) addPull(p *Pull) {
	if p.Result == Bypassed {
		t.Bypassed++
		return
	}
	t.Pulls++
	if p.Result == Failed {
		t.Failed++
	}
	if p.Slow {
		t.Slow++
	}
}

// Last returns the total of the last hours, the current one included.
func (t *Totals) Last(d time.Duration, now time.Time) Total { return t.sum(d, now).Total }

func (t *Totals) sum(d time.Duration, now time.Time) hourly {
	t.mu.Lock()
	defer t.mu.Unlock()
	var sum hourly
	for at, n := range t.hours {
		if age := now.Unix()/hour - at; age >= 0 && age < int64(d/time.Hour) {
			sum.add(n)
		}
	}
	return sum
}

// SinceStart returns the total since the start of the process.
func (t *Totals) SinceStart() Total {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.all
}

// Text returns the totals for Restore, nil if there are none.
func (t *Totals) Text() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.hours) == 0 {
		return nil
	}
	text, _ := json.Marshal(t.hours) // numbers always marshal
	return text
}

// Restore adds the totals of earlier processes. Text that is not valid adds nothing. Only the first
// call counts: when the node restarts within the process, the text has what t has already.
func (t *Totals) Restore(text []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.restored {
		return
	}
	t.restored = true
	var hours map[int64]hourly
	if json.Unmarshal(text, &hours) != nil || hours == nil {
		return
	}
	for at, n := range t.hours {
		n.add(hours[at])
		hours[at] = n
	}
	t.hours = hours
}

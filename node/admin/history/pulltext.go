package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// savedPulls is what Text and Changes have returned so far. Pulls.mu guards it.
type savedPulls struct {
	ended   int              // how many pulls at the end of Pulls.past have ended since
	current map[int64]string // the last record of each pull that had not ended
}

// Text returns the pulls for Restore, a JSON object in each line.
func (p *Pulls) Text() []byte { return p.lines(true) }

// Changes returns the records to append to what Text and Changes have returned so far. There are
// some only if a pull has begun or ended.
func (p *Pulls) Changes() []byte { return p.lines(false) }

func (p *Pulls) lines(all bool) (text []byte) {
	p.mu.Lock()
	now := time.Now()
	p.endIdle(now)
	before := p.saved
	if all {
		before = savedPulls{ended: len(p.past)}
	}
	list := slices.Clone(p.past[max(0, len(p.past)-before.ended):])
	p.saved = savedPulls{current: make(map[int64]string)}
	for _, c := range p.allCurrent() {
		s := c.summary(now, p.name)
		if c.active > 0 && s.Result != Bypassed {
			s = c.Pull
			s.Result = Running
		}
		if c.matters(&s) {
			list = append(list, s)
			p.saved.current[s.ID] = s.line()
		}
	}
	p.mu.Unlock()
	sortByID(list)
	for i := range list {
		if line := list[i].line(); line != before.current[list[i].ID] {
			text = append(text, line...)
		}
		delete(before.current, list[i].ID)
	}
	for id := range before.current { // these no longer matter
		text = fmt.Appendf(text, "{\"id\":%d}\n", id)
	}
	return text
}

func (p *Pull) line() string {
	text, _ := json.Marshal(p) // strings, numbers and times always marshal
	return string(text) + "\n"
}

// Restore adds the pulls of earlier runs. It skips records that are not valid. If several records
// are about one pull, the last one counts. A record without an image deletes the pull.
func (p *Pulls) Restore(text []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	byID := make(map[int64]Pull)
	for line := range bytes.Lines(text) {
		var s Pull
		if json.Unmarshal(line, &s) != nil || s.ID <= 0 {
			continue
		}
		if s.Image == "" {
			delete(byID, s.ID)
			continue
		}
		if s.Result == Running {
			s.Result, s.Cause = Failed, "meshd stopped during the pull"
		}
		byID[s.ID] = s
		p.lastID = max(p.lastID, s.ID)
	}
	for _, s := range p.past {
		delete(byID, s.ID)
	}
	for _, c := range p.allCurrent() {
		delete(byID, c.ID)
	}
	for _, s := range byID {
		p.past = append(p.past, s)
	}
	sortByID(p.past)
	p.past = p.past[max(0, len(p.past)-maxPulls):]
}

func sortByID(pulls []Pull) {
	slices.SortFunc(pulls, func(a, b Pull) int { return cmp.Compare(a.ID, b.ID) })
}

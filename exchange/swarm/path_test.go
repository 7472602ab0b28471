package swarm

import (
	"testing"
	"time"
)

// carry keeps the window of a path full for some time, on a link with a rate in bytes a second.
func carry(p *path, now Time, rate float64, d time.Duration) Time {
	type piece struct {
		rateSample
		due Time
	}
	var queue []piece
	free := now
	for end := now.Add(d); now < end; queue = queue[1:] {
		for p.underWay < p.window()+2*MinPieceSize {
			free = max(free, now.Add(p.rtt)).Add(timeFor(MinPieceSize, rate))
			queue = append(queue, piece{p.begin(now, MinPieceSize), free})
		}
		now = queue[0].due
		queue[0].end()
		queue[0].arrive(now)
	}
	for _, rest := range queue {
		rest.end()
	}
	return now
}

func TestPathFindsTheRateOfItsLink(t *testing.T) {
	const rtt = 100 * time.Millisecond
	p, now := &path{rtt: rtt}, Time(time.Second)
	for _, step := range []struct {
		name string
		rate float64
		time time.Duration
	}{
		{"a fat link, within ten round trips", 1.25e9, 10 * rtt},
		{"it becomes thinner", 125e6, 15 * time.Second},
		{"and wider again", 500e6, 10 * rtt},
	} {
		now = carry(p, now, step.rate, step.time)
		if got := p.rate(); got < 0.9*step.rate || got > 1.1*step.rate {
			t.Errorf("%s: %.0f MB/s, want %.0f", step.name, got/1e6, step.rate/1e6)
		}
	}
}

// Single pieces come more slowly than a long link could carry them. That says nothing about the link.
func TestPathKeepsItsRateAcrossSmallPulls(t *testing.T) {
	p := &path{rtt: 100 * time.Millisecond}
	now := carry(p, Time(time.Second), 125e6, 5*time.Second)
	want := p.rate()
	for range 10 {
		one := p.begin(now.Add(time.Minute), MinPieceSize)
		now = one.at.Add(6 * p.rtt)
		one.end()
		one.arrive(now)
	}
	if p.rate() != want {
		t.Errorf("%.0f MB/s, before %.0f", p.rate()/1e6, want/1e6)
	}
}

func TestPathLearnsThatItsRouteIsLonger(t *testing.T) {
	var p path
	p.noteRTT(0, 10*time.Millisecond)
	if p.noteRTT(Time(time.Minute), 90*time.Millisecond); p.rtt != 10*time.Millisecond {
		t.Errorf("one slow answer makes the round trip %v", p.rtt)
	}
	if p.noteRTT(Time(time.Hour), 80*time.Millisecond); p.rtt != 80*time.Millisecond {
		t.Errorf("the round trip is %v an hour later", p.rtt)
	}
}

package readorder

import "time"

const (
	// span is the time over which a rate is measured.
	span = 100 * time.Millisecond
	// enough is the share of the full rate that fewer responses have to bring.
	enough = 0.9
	// growth is the factor by which a rate has to rise to show that TCP was not up to speed before.
	growth = 1.25
	// rateMemory is how long the full rate counts before it is measured again.
	rateMemory = 10 * time.Second
	// firstPause and maxPause bound the pause before reading a single response is tried again,
	// after that was too slow. Each try that fails costs about two spans.
	firstPause, maxPause = 2 * time.Second, time.Minute
)

// sample has the totals of an image's responses at some time.
type sample struct {
	at      time.Time
	read    int64 // bytes
	arrived int64 // these, and the bytes that wait in sockets
}

// ratesSince returns how many bytes a second were read, and how many have arrived.
func (s sample) ratesSince(old sample) (read, arrived float64) {
	seconds := s.at.Sub(old.at).Seconds()
	return float64(s.read-old.read) / seconds, float64(s.arrived-old.arrived) / seconds
}

// phase says which responses are read.
type phase int

const (
	measuring  phase = iota // all, to learn the full rate
	readingOne              // the first
	readingTwo              // the first two
	readingAll              // all, because fewer did not bring enough
)

// width finds out how many responses have to be read at a time. It measures the rate with all of
// them. It then tries one, two and all again, until they bring enough of that rate. The zero value
// is in the phase measuring.
type width struct {
	phase      phase
	fullRate   float64 // bytes a second; while measuring, those of the last span
	linkIsFull bool    // one or two responses have brought enough
	shortfall  float64 // bytes that have lately not arrived because responses waited

	last, spanStart, tryStart sample
	measureAt                 time.Time
	pause                     time.Duration
}

// allows reports whether a response may be read if the given number of responses come before it.
func (w *width) allows(before int) bool {
	switch w.phase {
	case readingOne:
		return before < 1
	case readingTwo:
		return before < 2
	}
	return true
}

// update adds a sample. responses is how many responses there were when it was taken.
func (w *width) update(s sample, responses int) {
	switch {
	case w.phase != measuring && !s.at.Before(w.measureAt):
		w.measureAgain(s)
	case w.phase == measuring && responses > 1:
		w.measure(s)
	case !w.allows(responses - 1):
		w.compare(s)
	default: // no response waits
		w.spanStart = s
		w.shortfall = 0
	}
	w.last = s
}

// become begins a phase.
func (w *width) become(p phase, s sample) {
	w.phase = p
	w.spanStart = s
	w.shortfall = 0
}

func (w *width) measureAgain(s sample) {
	w.become(measuring, s)
	w.fullRate = 0
}

// measure tries a single response once the rate of all has stopped growing.
func (w *width) measure(s sample) {
	if s.at.Sub(w.spanStart.at) < span {
		return
	}
	_, rate := s.ratesSince(w.spanStart)
	w.spanStart = s
	if rate <= 0 || rate > growth*w.fullRate {
		w.fullRate = rate
		return
	}
	w.become(readingOne, s)
	w.fullRate = (w.fullRate + rate) / 2
	w.tryStart = s
	w.measureAt = s.at.Add(rateMemory)
}

// compare checks the rate of fewer responses against the full rate. It allows more responses once
// the image has fallen behind by a span.
func (w *width) compare(s sample) {
	due := enough * w.fullRate * s.at.Sub(w.last.at).Seconds()
	w.shortfall = max(w.shortfall+due-float64(s.arrived-w.last.arrived), 0)
	if w.shortfall > w.fullRate*span.Seconds() {
		w.widen(s)
		return
	}
	if s.at.Sub(w.spanStart.at) < 2*span {
		return
	}
	read, arrived := s.ratesSince(w.spanStart)
	w.spanStart = s
	switch {
	case arrived > growth*w.fullRate: // all responses together may be faster still
		w.measureAgain(s)
	case read >= enough*w.fullRate:
		w.linkIsFull = true
	}
}

// widen allows two responses if a single one has brought at least half of the needed rate.
// Otherwise it allows all.
func (w *width) widen(s sample) {
	_, rate := s.ratesSince(w.tryStart)
	if w.phase == readingOne && 2*rate >= enough*w.fullRate {
		w.become(readingTwo, s)
		return
	}
	w.become(readingAll, s)
	w.pause = min(max(4*w.pause, firstPause), maxPause)
	if w.linkIsFull { // the origin may only have paused
		w.pause = firstPause
	}
	w.linkIsFull = false
	w.measureAt = s.at.Add(w.pause)
}

package get

import "sync"

// sumProgress shows the downloads of several files, which may run at the same time, as one.
type sumProgress struct {
	size int64 // of all files

	mu      sync.Mutex // guards the fields below
	shown   Progress
	have    int64 // bytes of all files
	waiting bool  // shown has been told of a wait that has not ended
}

// file returns the Progress for one more file. Its Done does nothing.
func (s *sumProgress) file() Progress { return &summand{sum: s} }

// summand is the Progress of one file of a sumProgress.
type summand struct {
	sum  *sumProgress
	have int64
}

func (f *summand) Wait(w *Wait) {
	s := f.sum
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = w != nil
	s.shown.Wait(w)
}

func (f *summand) Start(from string, have, _ int64) {
	s := f.sum
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting { // another file may still wait, but the bar takes the place of its line
		s.waiting = false
		s.shown.Wait(nil)
	}
	s.have += have - f.have // less than before if the file starts again
	f.have = have
	s.shown.Start(from, s.have, s.size)
}

func (f *summand) Add(n int) {
	s := f.sum
	s.mu.Lock()
	defer s.mu.Unlock()
	f.have += int64(n)
	s.have += int64(n)
	s.shown.Add(n)
}

func (*summand) Done(error) {}

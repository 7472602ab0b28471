package store

import (
	"errors"
	"testing"
)

func TestYieldEvictsOnlyIfThatMakesRoom(t *testing.T) {
	s, _ := spoolStore(t, 0)
	commitBlob(t, s, sample(1, 30*kib))
	if err := s.Yield(100 * kib); !errors.Is(err, ErrNoSpace) || present(s, 30*kib, 1) == nil {
		t.Errorf("more than the disk has: %v", err)
	}
	if err := s.Yield(80 * kib); err != nil || present(s, 30*kib, 1) != nil {
		t.Errorf("more than is free: %v", err)
	}
}

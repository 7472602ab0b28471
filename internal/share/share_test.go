package share

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
)

func TestEachKeyHasItsShare(t *testing.T) {
	s := New(4, 3, 2)
	var releases []func()
	for _, step := range []struct {
		name            string
		registry, image string
		want            bool
	}{
		{"first", "a", "x", true},
		{"second", "a", "x", true},
		{"image at its limit", "a", "x", false},
		{"other image", "a", "y", true},
		{"registry at its limit", "a", "z", false},
		{"other registry", "b", "x", true},
		{"all in use", "c", "x", false},
	} {
		release, ok := s.Try(step.registry, step.image)
		if ok != step.want {
			t.Fatalf("%s: got %v", step.name, ok)
		}
		if ok {
			releases = append(releases, release)
		}
	}
	for _, release := range slices.Concat(releases, releases) {
		release()
	}
	if len(s.held) != 0 {
		t.Errorf("still held: %v", s.held)
	}
}

func TestNobodyWaitsBehindAKeyAtItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(2, 1)
		s.Try("hangs")
		release, _ := s.Try("other")
		var order []string
		for _, key := range []string{"hangs", "first", "second"} {
			go func() {
				if release, err := s.Wait(t.Context(), key); err == nil {
					order = append(order, key)
					release()
				}
			}()
			synctest.Wait()
		}
		release()
		synctest.Wait()
		if !slices.Equal(order, []string{"first", "second"}) {
			t.Errorf("slots went to %v", order)
		}
	})
}

func TestCancelledWaitKeepsNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for name, all := range map[string]int{"slot is free": 1, "no slot is free": 0} {
		s := New(all)
		if _, err := s.Wait(ctx); !errors.Is(err, context.Canceled) || len(s.held)+len(s.waiting) > 0 {
			t.Errorf("%s: %v, %d held, %d waiting", name, err, len(s.held), len(s.waiting))
		}
	}
}

func TestCloseWaitsForAllSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(2)
		release, _ := s.Try()
		done := make(chan struct{}, 1)
		go func() { s.Close(); done <- struct{}{} }()
		synctest.Wait()
		if _, ok := s.Try(); ok || len(done) > 0 {
			t.Errorf("got a slot: %v; Close has returned: %v", ok, len(done) > 0)
		}
		release()
		<-done
	})
}

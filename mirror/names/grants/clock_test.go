package grants

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/names/grants/grantstest"
)

// runAt runs a store whose clock shows start at first. Each fake clock begins at the same time.
func runAt(t *testing.T, disk Storage, start time.Duration, do func(*testing.T, *Store)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(start)
		s := open(disk, roomy)
		defer s.Close()
		do(t, s)
	})
}

func allowImage(_ *testing.T, s *Store) { allow(s, login(1), image) }

// wantAge returns a step that checks the age of the permission that allowImage has given.
func wantAge(want time.Duration) func(*testing.T, *Store) {
	return func(t *testing.T, s *Store) {
		s.Claim(t.Context(), login(1))
		if got := time.Since(s.Get(login(1), image).Allowed).Round(time.Minute); got != want {
			t.Errorf("the permission is %s old, want %s", got, want)
		}
	}
}

func TestRunWithALateClockDoesNotAgePermissions(t *testing.T) {
	disk := new(grantstest.Disk)
	runAt(t, disk, 2*week, allowImage)
	runAt(t, disk, 0, wantAge(0))
	runAt(t, disk, 2*week+time.Hour, wantAge(time.Hour))
}

func TestRestartsWithALateClockDoNotRenewPermissions(t *testing.T) {
	const uptime = 90 * time.Minute
	disk := new(grantstest.Disk)
	runAt(t, disk, 2*week, allowImage)
	for runs := range time.Duration(3) {
		runAt(t, disk, 0, func(t *testing.T, s *Store) {
			wantAge(runs*uptime)(t, s)
			time.Sleep(uptime)
		})
	}
}

func TestFileFromTheFutureGetsTheDatesOfAClockThatNobodySets(t *testing.T) {
	disk := new(grantstest.Disk)
	runAt(t, disk, 50*week, allowImage)
	runAt(t, disk, 0, func(t *testing.T, s *Store) {
		wantAge(0)(t, s)
		time.Sleep(lateClockTime)
	})
	runAt(t, disk, 3*lateClockTime, wantAge(3*lateClockTime))
}

func TestPermissionFromBeforeTheClockWasSetKeepsItsAge(t *testing.T) {
	disk := new(grantstest.Disk)
	runAt(t, disk, 0, func(t *testing.T, s *Store) {
		allowImage(t, s)
		synctest.Wait()
		s.writing <- struct{}{}
		s.journal.clock.wall = func() time.Time { return time.Now().Round(0).Add(2 * week) }
		<-s.writing
	})
	runAt(t, disk, 2*week+time.Hour, wantAge(time.Hour))
}

package grants

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/names/grants/grantstest"
)

// overloadedHashTime is how long a slow hash takes on an overloaded host.
const overloadedHashTime = 2 * time.Second

// openOverloaded returns a store in whose queue a further slow hash waits for half a minute.
func openOverloaded(disk Storage, share bool) *Store {
	s := Open(Config{Storage: disk, Key: []byte("key"), Share: share, SlowHash: func(secret, salt []byte) Hash {
		time.Sleep(overloadedHashTime)
		return grantstest.QuickHash(secret, salt)
	}}, week, roomy)
	for i := range hashBurst - 1 {
		allow(s, Login{"busy.example", fmt.Sprint("Bearer ", i)}, image)
	}
	return s
}

func TestCloseDoesNotWaitForQueuedHashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openOverloaded(new(grantstest.Disk), true)
		allow(s, login("last"), image)
		s.WhenHashed(login("last"), func(Hash) { t.Error("the last hash was computed") })
		go s.Sync(t.Context(), login("last"))
		began := time.Now()
		s.Close()
		if took := time.Since(began); took > lastHashesTime+overloadedHashTime {
			t.Errorf("Close took %s", took)
		}
	})
}

func TestCloseLosesNoRefusalWhoseHashIsQueued(t *testing.T) {
	revoked := login("revoked")
	bystander := Login{"other.example", revoked.Auth}
	slow := slowHashOf(revoked)
	for _, row := range []struct {
		name         string
		saved, share bool // whether the file has the older permission, and whether a peer has it
	}{
		{"the file has the permission", true, false},
		{"only a peer has the permission", false, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := new(grantstest.Disk)
				atPeer := Excerpt{Login: map[Hash]Entry{image: {Allowed: tick()}}}
				s := open(disk, roomy)
				allow(s, bystander, image)
				if row.saved {
					allow(s, revoked, image)
				}
				s.Close()

				s = openOverloaded(disk, row.share)
				s.Put(revoked, image, Entry{Refused: tick()})
				s.Close()

				s = open(grantstest.With(disk.Synced()), roomy)
				defer s.Close()
				if row.share {
					s.Adopt(slow, atPeer)
				}
				s.Claim(t.Context(), revoked)
				if e := s.Get(revoked, image); e.Allowed.After(e.Refused) {
					t.Error("the older permission has returned")
				}
				if !mayRead(s, bystander, image) {
					t.Error("the permission of another user is lost")
				}
			})
		})
	}
}

// slowHashOf returns the hash by which other nodes know a login.
func slowHashOf(l Login) Hash {
	salt := l.salt()
	return grantstest.QuickHash([]byte(l.Auth), salt[:])
}

func TestCloseEndsOnlyTheRefusedUsersSharedPermissions(t *testing.T) {
	revoked := login("revoked")
	bystander := Login{"other.example", revoked.Auth}
	for _, when := range []string{"before the stop", "before the claim", "after the claim"} {
		t.Run("shared "+when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := new(grantstest.Disk)
				atPeer := Excerpt{Login: map[Hash]Entry{image: {Allowed: tick()}}}
				s := openOverloaded(disk, true)
				shareAt := func(now string) {
					if now == when {
						s.Adopt(slowHashOf(revoked), atPeer)
						s.Adopt(slowHashOf(bystander), atPeer)
					}
				}
				shareAt("before the stop")
				synctest.Wait()
				s.Put(revoked, scope, Entry{Refused: tick()})
				go s.Sync(t.Context(), revoked)
				s.Close()
				synctest.Wait()

				s = open(grantstest.With(disk.Synced()), roomy)
				defer s.Close()
				shareAt("before the claim")
				s.SlowHash(t.Context(), revoked)
				s.SlowHash(t.Context(), bystander)
				shareAt("after the claim")
				if mayRead(s, revoked, image) {
					t.Error("the older permission has returned")
				}
				if !mayRead(s, bystander, image) {
					t.Error("the permission of another user is lost")
				}
			})
		})
	}
}

func TestRefusalsBeyondTheBudgetEndNoSharedPermissionAtAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, lasting := new(grantstest.Disk), login("lasting")
		atPeer := Excerpt{Login: map[Hash]Entry{image: {Allowed: tick()}}}
		s := Open(Config{Storage: disk, Key: []byte("key"), Share: true, SlowHash: grantstest.QuickHash}, week, roomy)
		for job := range 2 * hashBurst {
			refuse(s, login(job))
		}
		s.Close()

		s = open(grantstest.With(disk.Synced()), roomy)
		defer s.Close()
		s.Adopt(slowHashOf(lasting), atPeer)
		if !mayRead(s, lasting, image) {
			t.Error("the shared permission is lost")
		}
	})
}

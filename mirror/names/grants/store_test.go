package grants

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/meshd-project/meshd/mirror/names/grants/grantstest"
)

func TestMain(m *testing.M) {
	if err := errors.Join(flag.Set("rapid.seed", "1"), flag.Set("rapid.checks", "300"), flag.Set("rapid.nofailfile", "true")); err != nil {
		panic(err)
	}
	logging.SetAllLoggers(logging.LevelFatal)
	goleak.VerifyTestMain(m)
}

const (
	week  = 7 * 24 * time.Hour
	roomy = 1 << 17
)

// A refusal of the scope ends the permissions for all other names.
var scope, image = Hash{}, Hash{1}

func login(password any) Login {
	return Login{"h.example", "Basic " + base64.StdEncoding.EncodeToString(fmt.Append([]byte("ann:"), password))}
}

func open(disk Storage, maxEntries int) *Store {
	return Open(Config{Storage: disk, Key: []byte("key"), SlowHash: grantstest.QuickHash}, week, maxEntries)
}

// tick returns a new time of the fake clock.
func tick() time.Time {
	time.Sleep(time.Millisecond)
	return time.Now()
}

func allow(s *Store, l Login, name Hash) {
	s.Prove(l)
	s.Put(l, name, Entry{Allowed: tick()})
}

func refuse(s *Store, l Login) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	s.Claim(ctx, l)
	s.Put(l, scope, Entry{Refused: tick()})
	s.Sync(ctx, l)
}

func mayRead(s *Store, l Login, name Hash) bool {
	s.Claim(context.Background(), l)
	return s.Get(l, name).Allowed.After(s.Get(l, scope).Refused)
}

func flood(s *Store, count int) {
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() { refuse(s, login(fmt.Sprint("made up ", i, time.Now()))) })
	}
	all.Wait()
}

// Whatever happens to the node and its disk, a refused permission does not return. Other permissions
// are lost only by a fault.
func TestNoOlderGrantReturns(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			size := rapid.SampledFrom([]int{roomy, roomy, 24, 40}).Draw(t, "size")
			disk := new(grantstest.Disk)
			s := open(disk, size)
			defer func() { s.Close() }()
			var allowed, sure [3][4]bool // by password and name
			var atPeer [3]Excerpt
			slowOf := func(p int) Hash {
				salt := login(p).salt()
				return grantstest.QuickHash([]byte(login(p).Auth), salt[:])
			}
			healthy := size == roomy
			restartWith := func(file []byte) {
				s.Close()
				disk = grantstest.With(file)
				s = open(disk, size)
				if !healthy {
					clear(sure[:])
				}
				healthy = size == roomy
			}
			passwords, names := rapid.IntRange(0, 2), rapid.ByteRange(1, 3)
			t.Repeat(map[string]func(*rapid.T){
				"allow": func(t *rapid.T) {
					p, n := passwords.Draw(t, "password"), names.Draw(t, "name")
					allow(s, login(p), Hash{n})
					time.Sleep(2 * syncDelay)
					atPeer[p] = s.Excerpt(slowOf(p), []Hash{{n}})
					allowed[p][n], sure[p][n] = true, true
				},
				"refuse": func(t *rapid.T) {
					p := passwords.Draw(t, "password")
					refuse(s, login(p))
					clear(allowed[p][:])
					clear(sure[p][:])
				},
				"ask": func(t *rapid.T) {
					p := passwords.Draw(t, "password")
					if size == roomy { // a full store forgets whole accounts
						s.Adopt(slowOf(p), atPeer[p])
					}
					for n := range byte(4) {
						got := mayRead(s, login(p), Hash{n})
						if got && !allowed[p][n] {
							t.Fatalf("name %d is allowed", n)
						}
						if !got && sure[p][n] && healthy {
							t.Fatalf("name %d is lost", n)
						}
					}
				},
				"power cut": func(*rapid.T) { restartWith(disk.Synced()) },
				"fault": func(t *rapid.T) {
					healthy = false
					file := append(disk.Synced(), 0)
					at := (len(file) - 1) * (100 - rapid.IntRange(0, 100).Draw(t, "percent")) / 100
					switch rapid.SampledFrom([]string{"cut", "flip", "full", "flood"}).Draw(t, "fault") {
					case "cut":
						restartWith(file[:at])
					case "flip":
						file[at]++
						restartWith(file)
					case "full":
						disk.SetFull(true)
					case "flood":
						flood(s, 40)
					}
				},
			})
		})
	})
}

func TestMadeUpPasswordsCauseBoundedWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, good := new(grantstest.Disk), login("good")
		s := open(disk, roomy)
		allow(s, good, image)
		s.Close()
		var all, ofGood atomic.Int64
		s = Open(Config{Storage: disk, Key: []byte("key"), SlowHash: func(secret, salt []byte) Hash {
			all.Add(1)
			if string(secret) == good.Auth {
				ofGood.Add(1)
			}
			return grantstest.QuickHash(secret, salt)
		}}, week, roomy)
		defer s.Close()
		flood(s, 2000)
		time.Sleep(time.Minute)
		if most := hashBurst + hashesPerSecond*int64(MaxHashDelay/time.Second); all.Load() != most {
			t.Errorf("%d hashes, want %d", all.Load(), most)
		}
		for range 2 {
			if !mayRead(s, good, image) || ofGood.Load() != 1 {
				t.Fatalf("the good password is lost, or was hashed %d times", ofGood.Load())
			}
			flood(s, roomy/accountSize)
		}
	})
}

func TestFileIsWrittenAgainWhenTheDiskHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := new(grantstest.Disk)
		disk.SetFull(true)
		s := open(disk, roomy)
		defer s.Close()
		allow(s, login(1), image)
		time.Sleep(time.Minute)
		disk.SetFull(false)
		time.Sleep(2 * retryInterval)
		next := open(grantstest.With(disk.Synced()), roomy)
		defer next.Close()
		if !mayRead(next, login(1), image) {
			t.Error("the permission is lost")
		}
	})
}

func TestRefusalCountsAlthoughTheClockIsBehindTheFile(t *testing.T) {
	disk := new(grantstest.Disk)
	run := func(start time.Duration, do func(*Store)) {
		synctest.Test(t, func(*testing.T) { // each fake clock starts at the same time
			time.Sleep(start)
			s := open(disk, roomy)
			defer s.Close()
			do(s)
		})
	}
	run(time.Hour, func(s *Store) {
		allow(s, login(1), image)
		allow(s, login(2), image)
	})
	run(0, func(s *Store) { refuse(s, login(1)) })
	run(2*time.Hour, func(s *Store) {
		if mayRead(s, login(1), image) || !mayRead(s, login(2), image) {
			t.Error("not exactly the second password may read")
		}
	})
	run(2*week, func(s *Store) {
		if mayRead(s, login(2), image) {
			t.Error("an old account is not forgotten")
		}
	})
}

func TestExcerptKeepsItsAgesWhenClocksDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, skew := range []time.Duration{-week, 0, week} {
			made := time.Now().Add(skew)
			text, _ := json.Marshal(Excerpt{Made: made, Login: map[Hash]Entry{image: {Allowed: made.Add(-time.Hour)}, scope: {Refused: made.Add(week)}}})
			var x Excerpt
			err := json.Unmarshal(text, &x)
			got := x.Received(time.Now()).Login
			if err != nil || len(got) != 1 || time.Since(got[image].Allowed) != time.Hour {
				t.Errorf("skew %v: %v, %v", skew, got, err)
			}
		}
	})
}

// The sample has the format and the hash that nodes have stored, so it must never be made anew.
func TestStoredFileOpensOnlyWithItsKey(t *testing.T) {
	sample, err := os.ReadFile("testdata/grants")
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]bool{"key": true, "other": false} {
		synctest.Test(t, func(t *testing.T) {
			file := File(filepath.Join(t.TempDir(), "grants"))
			if err := file.Replace(sample); err != nil {
				t.Fatal(err)
			}
			s := Open(Config{Storage: file, Key: []byte(key)}, week, roomy)
			defer s.Close()
			if mayRead(s, login("good"), image) != want || mayRead(s, login("revoked"), image) {
				t.Errorf("wrong access with the key %q", key)
			}
		})
	}
}

func FuzzReadJournal(f *testing.F) {
	key, disk := make([]byte, 32), new(grantstest.Disk)
	j := newJournal(disk, key)
	_ = j.replace([]row{{name: image}})
	_ = j.append([]row{{name: scope}}, true)
	f.Add(0, []byte{})
	f.Add(50, []byte{0xff, 0xff})
	f.Fuzz(func(t *testing.T, at int, damage []byte) {
		file := disk.Synced()
		copy(file[uint(at)%uint(len(file)):], damage)
		rows, _ := newJournal(grantstest.With(file), key).read()
		if (len(rows) > 0) != bytes.Equal(file, disk.Synced()) {
			t.Errorf("%d rows", len(rows))
		}
	})
}

func BenchmarkSlowHash(b *testing.B) {
	for b.Loop() {
		argon2id([]byte("password"), make([]byte, 32))
	}
}

func TestBurstOfWrongPasswordsCostsNoSavedGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := new(grantstest.Disk)
		s := open(disk, roomy)
		allow(s, login("idle"), image)
		s.Close()
		s = open(disk, roomy)
		flood(s, 80)
		time.Sleep(time.Minute)
		s.Close()
		s = open(disk, roomy)
		defer s.Close()
		if !mayRead(s, login("idle"), image) {
			t.Error("the permission is lost")
		}
	})
}

// hangingDisk finishes no write until recovered is closed.
type hangingDisk struct {
	*grantstest.Disk
	recovered chan struct{}
}

func (d hangingDisk) WriteAt(data []byte, offset int) error {
	<-d.recovered
	return d.Disk.WriteAt(data, offset)
}

func (d hangingDisk) Replace(data []byte) error {
	<-d.recovered
	return d.Disk.Replace(data)
}

func TestHangingDiskHoldsNoClientAndLosesNoRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := hangingDisk{new(grantstest.Disk), make(chan struct{})}
		s := open(disk.Disk, roomy)
		for password := range 3 {
			allow(s, login(password), image)
		}
		s.Close()

		s = open(disk, roomy)
		defer s.Close()
		for password := range 2 {
			began := time.Now()
			refuse(s, login(password))
			if took := time.Since(began).Round(time.Second); took != diskTimeout {
				t.Errorf("refusal %d took %s, want %s", password, took, diskTimeout)
			}
		}
		close(disk.recovered)
		synctest.Wait()

		afterPowerCut := open(grantstest.With(disk.Synced()), roomy)
		defer afterPowerCut.Close()
		for password, want := range []bool{false, false, true} {
			if got := mayRead(afterPowerCut, login(password), image); got != want {
				t.Errorf("password %d may read: %t, want %t", password, got, want)
			}
		}
	})
}

func TestBurstOfProvenLoginsIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const logins = 200
		disk := new(grantstest.Disk)
		s := open(disk, roomy)
		for password := range logins {
			allow(s, login(password), image)
		}
		s.Close()

		s = open(disk, roomy)
		defer s.Close()
		for password := range logins {
			if !mayRead(s, login(password), image) {
				t.Fatalf("the permission of password %d is lost", password)
			}
		}
	})
}

func TestFullStoreDoesNotHashTheLoginsThatItHasDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const room = 10 // accounts
		var hashes atomic.Int64
		allQueued := make(chan struct{})
		s := Open(Config{Share: true, SlowHash: func(secret, salt []byte) Hash {
			<-allQueued
			hashes.Add(1)
			return grantstest.QuickHash(secret, salt)
		}}, week, room*(accountSize+1))
		defer s.Close()
		for password := range 20 * room {
			allow(s, login(password), image)
		}
		close(allQueued)
		synctest.Wait()
		if got := hashes.Load(); got > room+1 {
			t.Errorf("%d hashes for %d accounts", got, room)
		}
	})
}

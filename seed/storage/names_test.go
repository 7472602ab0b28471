package storage

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
)

func TestWhoReadsWhichCopy(t *testing.T) {
	data := sample(1, 1000)
	d := digest.FromBytes(data)
	for name, row := range map[string]struct {
		stored                  digest.Digest
		credentials             string
		mayUseBare              bool
		wantBucket, wantPrivate bool
	}{
		"private, without credentials":   {stored: nameOf(d), mayUseBare: true},
		"private, with credentials":      {stored: nameOf(d), credentials: "Bearer x", wantBucket: true, wantPrivate: true},
		"public, without credentials":    {stored: publicName(d), wantBucket: true},
		"public, with credentials":       {stored: publicName(d), credentials: "Bearer x", wantBucket: true},
		"bare, for a listed registry":    {stored: d, mayUseBare: true, wantBucket: true},
		"bare, for any other registry":   {stored: d},
		"bare, with others' credentials": {stored: d, credentials: "Bearer x"},
	} {
		t.Run(name, func(t *testing.T) {
			m, r := &faultyBucket{}, newOrigin(t, data)
			keep(t, m, row.stored, data)
			tier := New(m, openStore(t, t.TempDir()))
			tier.MayUseBare = func(name digest.Digest) bool { return row.mayUseBare && name == nameOf(d) }
			body, err := tier.Origin(r).Blob(t.Context(), exchange.OriginRequest{Ref: ref, Digest: d, Authorization: row.credentials, N: -1})
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			if fromBucket := r.requests() == 0; fromBucket != row.wantBucket || body.Private != row.wantPrivate {
				t.Errorf("from the bucket: %v, private: %v", fromBucket, body.Private)
			}
		})
	}
}

// The name of an object must stay the same, or seeds would not find what is in their buckets.
func TestPublicNameIsFixed(t *testing.T) {
	const want = "sha512:6d65736864207072697661746520312ef9ac339db00e604fd51aa10c3c925f9f2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881"
	if got := publicName(digest.FromString("x")); got != want {
		t.Errorf("got %s", got)
	}
}

func TestBlobIsWrittenWhenItTurnsPublic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, local, data := &faultyBucket{}, openStore(t, t.TempDir()), sample(1, 1000)
		d := digest.SHA512.FromBytes(data)
		fill(t, local, nameOf(d), data)
		tier := New(m, local)
		tier.WritePrivate = true
		run(t, tier)
		time.Sleep(time.Minute)
		if m.Kept(nameOf(d)) != 1 || m.Kept(publicName(d)) != 0 {
			t.Error("the bucket does not have just the private copy")
		}
		local.MarkPublic(nameOf(d))
		time.Sleep(time.Minute)
		if m.Kept(publicName(d)) != 1 {
			t.Error("the bucket lacks the public copy")
		}
	})
}

func TestMigratedBlobIsWrittenOnlyIfItsBareCopyIsUseless(t *testing.T) {
	for name, row := range map[string]struct {
		mayUseBare, corrupt bool
		writes              int
	}{
		"usable":           {mayUseBare: true},
		"another registry": {writes: 1},
		"corrupt":          {mayUseBare: true, corrupt: true, writes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, local, data := &faultyBucket{corrupt: row.corrupt}, openStore(t, t.TempDir()), sample(1, 1000)
				d := digest.FromBytes(data)
				keep(t, m, d, data)
				fillPublic(t, local, data)
				tier := New(m, local)
				tier.MayUseBare = func(digest.Digest) bool { return row.mayUseBare }
				run(t, tier)
				time.Sleep(time.Minute)
				body, err := tier.Origin(newOrigin(t, data)).Blob(t.Context(), exchange.OriginRequest{Ref: ref, Digest: d, N: -1})
				if err != nil {
					t.Fatal(err)
				}
				_, _ = io.Copy(io.Discard, body)
				body.Close()
				time.Sleep(time.Minute)
				if n := m.Kept(publicName(d)); n != row.writes || tier.State().Pending != 0 {
					t.Errorf("written %d times: %+v", n, tier.State())
				}
			})
		})
	}
}

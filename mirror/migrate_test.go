package mirror

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/grants"
	"github.com/meshd-project/meshd/mirror/names/grants/grantstest"
)

// diskInventory is the names.Inventory of a node without peers.
type diskInventory struct {
	partialMesh
	w *world
}

func (i diskInventory) IsHere(c fetch.Copy) bool {
	_, _, ok := i.w.docs.Get(appRef, c.Name, c.Private)
	return ok
}

// upgrade restarts a node whose records were saved by a release with several versions for each tag.
// edit may change each record.
func (w *world) upgrade(edit func(*names.Record)) {
	saved := w.Saved()
	for i := range saved.Records {
		saved.Records[i].Old = new(names.OldRecord)
		edit(&saved.Records[i])
	}
	w.forgetAnswers()
	w.Restore(saved)
	w.names.Join(names.Mesh{Disk: w.docs, Inventory: diskInventory{w: w}})
}

func TestMigrationGivesCachedPlatformsTheirRecords(t *testing.T) {
	for name, login := range map[string]string{"public": "", "private": good} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{Grants: grants.Config{Storage: new(grantstest.Disk), SlowHash: grantstest.QuickHash}})
				defer func() { _ = w.Close() }()
				repo := w.origin.repo("h.example", "team/app")
				repo.login(login)
				platform := w.addImage(repo, "", 1000)
				index := addIndex(repo, "latest", platform)
				w.resolves(login, "latest")
				if err := w.docs.Put(appRef, platform.manifest, v1.MediaTypeImageManifest, platform.data, false); err != nil {
					t.Fatal(err)
				}
				w.origin.down = errNoRoute
				if w.resolves(login, platform.manifest.String()) != "" {
					t.Fatal("the platform has a record before the migration")
				}
				w.upgrade(func(*names.Record) {})
				if w.resolves(login, "latest") != index || w.resolves(login, platform.manifest.String()) != platform.manifest {
					t.Error("the image does not work after the migration")
				}
				if login != "" && w.resolves(bad, platform.manifest.String()) != "" {
					t.Error("another login gets the platform")
				}
			})
		})
	}
}

// A check has seen the tag move, and no client has got the new image.
func TestMigrationKeepsTheVersionThatAnOutageWouldHaveServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer func() { _ = w.Close() }()
		pulled := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
		w.resolves("", "latest")
		time.Sleep(time.Hour)
		w.upgrade(func(rec *names.Record) {
			if rec.Name == names.TagName(appRef, "latest") {
				rec.Old = &names.OldRecord{Earlier: []names.Resolution{rec.Resolution}, Given: rec.At}
				rec.Resolution = names.NewResolution(names.Target{Digest: digest.FromString("only checked")}, time.Now(), true)
			}
		})
		w.origin.down = errNoRoute
		if !w.pulls("", "latest", pulled) {
			t.Error("the tag has lost the image that was pulled")
		}
	})
}

// A trusted node that is no seed has the record of a tag, and only other hosts have the image.
func TestMigrationGivesPlatformsOnOtherHostsTheirRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := withPeers(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		platform := w.addImage(repo, "", 1000)
		entry := v1.Descriptor{MediaType: v1.MediaTypeImageManifest, Digest: platform.manifest, Size: int64(len(platform.data))}
		data, _ := json.Marshal(v1.Index{MediaType: v1.MediaTypeImageIndex, Manifests: []v1.Descriptor{entry}})
		index := digest.FromBytes(data)
		p.held[index] = data
		p.held[platform.manifest] = platform.data
		tag := names.TagName(appRef, "latest")
		pulled := names.NewResolution(names.Target{Digest: index}, time.Now(), true)
		w.Restore(names.Saved{Records: []names.Record{{Name: tag, Resolution: pulled, Old: new(names.OldRecord)}}})
		w.join(nil)
		saved := w.Saved() // the node restarts before any host has asked
		w.forgetAnswers()
		w.Restore(saved)
		w.join(nil)
		w.origin.down = errNoRoute
		for _, n := range []names.Name{tag, names.ManifestName(appRef, platform.manifest)} {
			if rep, err := w.names.Answer(t.Context(), names.Question{Name: n}); err != nil || !rep.PublicAt.Equal(pulled.At) {
				t.Errorf("the report about %v is %+v (%v), want the time of the tag's record", n, rep, err)
			}
		}
	})
}

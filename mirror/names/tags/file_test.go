package tags

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names"
)

var (
	image  = digest.FromString("image")
	commit = strings.Repeat("c", 40)
)

// oldFile has each kind of row that release 18e2bda5 writes.
var oldFile = strings.NewReplacer("APP", `"registry":"h.example","repository":"team/app"`, "HUB", `"registry":"hub.file.invalid","repository":"models/Org/M"`,
	"IS", `"digest":"`+image.String()+`"`, "NONE", `"digest":"`+missingDigest.String()+`"`, "AT", `"1999-12-31T23:59:00Z"`, "HEX", image.Encoded(), "COMMIT", commit,
).Replace(`{APP,"tag":"v1",IS,"at":AT}
{APP,"tag":"mirrored",IS,"at":AT,"prefixed":true,"hearsay":true,"runtime":"containerd"}
{APP,"tag":"",IS,"at":AT,"granted":AT}
{APP,"tag":"blob/sha256:HEX",IS,"at":AT,"size":5}
{APP,"tag":"referrers/sha256:HEX?artifactType=a",IS,"at":AT}
{APP,"tag":"referrers/sha256:HEX",NONE,"at":AT}
{APP,"tag":"manifests/sha256-HEX.sig",NONE,"at":AT}
{"registry":"h.example","repository":"vouched","tag":"vouch/v1",IS,"at":AT}
{HUB,"tag":"vouch/main",IS,"at":AT}
{HUB,"tag":"COMMIT",IS,"at":AT}
`)

// restore returns a resolver that has read a tags file, and the file.
func restore(t *testing.T, text string) (*names.Resolver, *File) {
	r := newResolver(nil)
	t.Cleanup(r.Close)
	f, saved, _ := ReadFile(strings.NewReader(text), make([]byte, 32), r.Saved)
	r.Restore(saved)
	return r, f
}

func TestFileWithKeylessRowsOpensWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at, is, none := time.Now().Add(-time.Minute), names.Target{Digest: image}, names.Target{Missing: true}
		text := "not json\n[]\n" + oldFile
		for range 2 { // as it was, and as this release writes it
			r, f := restore(t, text)
			for n, want := range map[names.Name]names.Target{
				name: is,
				names.TagName(app, "mirrored").For(hostmirrors.Containerd):                 is,
				names.ManifestName(app, image):                                             is,
				names.BlobName(app, image):                                                 is,
				{Ref: app, Kind: names.Referrers, Digest: image, Filter: "artifactType=a"}: is,
				{Ref: app, Kind: names.Referrers, Digest: image}:                           none,
				names.TagName(app, "sha256-"+image.Encoded()+".sig"):                       none,
				names.TagName(oci.Ref{Registry: "h.example", Repository: "vouched"}, "v1"): is,
				names.TagName(oci.ModelRef("models/Org/M"), "vouch/main"):                  {Digest: image, Commit: commit},
			} {
				if got := r.Report(n); got.Target != want || !got.At.Equal(at) || got.PublicAt.IsZero() != r.Vouches(n.Ref) {
					t.Errorf("%v: %+v", n, got)
				}
			}
			text = string(f.Text())
		}
	})
}

// A refusal outlasts a restart, and the file does not name what is private now.
func TestRefusalIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, f := restore(t, oldFile)
		text := string(f.Text())
		r.NoteRefusal(names.Caller{Ref: app})
		text += string(f.Changes())
		r, f = restore(t, text)
		if got := r.Report(name); got.Closed.IsZero() || !got.PublicAt.IsZero() || got.Version != (names.Target{Digest: image}).Version() {
			t.Errorf("%+v", got)
		}
		if text := f.Text(); bytes.Contains(text, []byte(app.Repository)) {
			t.Errorf("%s", text)
		}
	})
}

// A host starts years before the time at which it last saved its tags. They keep their age, and their
// times when they are saved again.
func TestTagsSurviveAClockInThePast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, f := restore(t, strings.ReplaceAll(oldFile, "1999-", "2026-"))
		time.Sleep(time.Minute)
		r.Pushed(names.TagName(app, "new"), image)
		text := string(f.Text())
		if age := time.Since(r.Report(name).PublicAt); age != time.Minute || strings.Contains(text, "2000-") || !strings.Contains(text, "2027-01-01T00:00:00Z") {
			t.Errorf("%v old, saved as\n%s", age, text)
		}
	})
}

// FuzzFile: whatever a file has, what the node makes of it survives being written and read again.
func FuzzFile(f *testing.F) {
	f.Add(oldFile)
	f.Add(`{"key":"00"}` + "\n{}\n")
	f.Fuzz(func(t *testing.T, text string) {
		synctest.Test(t, func(t *testing.T) {
			first, file := restore(t, text)
			second, _ := restore(t, string(file.Text()))
			if a, b := first.Saved(), second.Saved(); len(a.Records) != len(b.Records) || len(a.Refusals) != len(b.Refusals) {
				t.Errorf("%+v\nbecomes\n%+v", a, b)
			}
		})
	})
}

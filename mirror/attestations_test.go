package mirror

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

const signedList = `{"schemaVersion":2,"manifests":[{"artifactType":"a/signature"}]}`

func referrersPath(d digest.Digest) string {
	return "/v2/team/app/referrers/" + d.String() + "?ns=h.example"
}

func TestOnlyDockerGetsReferrersFromTheTag(t *testing.T) {
	for name, row := range map[string]struct {
		agent           string
		signed, hidden  bool
		status, entries int
	}{
		"signed":         {agent: "docker/29", signed: true, status: 200, entries: 1},
		"not signed":     {agent: "docker/29", status: 200},
		"hidden subject": {agent: "docker/29", hidden: true, status: 404},
		"another client": {agent: "oras/1", signed: true, status: 404},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			repo := w.origin.repo("h.example", "team/app")
			subject := w.addImage(repo, "latest", 100).manifest
			if row.signed {
				repo.put(oci.ReferrersTag(subject), v1.MediaTypeImageIndex, []byte(signedList))
			}
			if row.hidden {
				repo.remove("manifests/" + subject.String())
			}
			rec := w.do("GET", referrersPath(subject), "User-Agent", row.agent)
			if list, _ := oci.ParseManifest(rec.Body.Bytes()); rec.Code != row.status || len(list.Manifests) != row.entries {
				t.Errorf("%d %s", rec.Code, rec.Body)
			}
		})
	}
}

// storedPins implements names.Pins.
type storedPins struct{ text []byte }

func (s *storedPins) List() (pins []names.Pin) {
	_ = json.Unmarshal(s.text, &pins)
	return pins
}

func (s *storedPins) Save(pins []names.Pin) (err error) {
	s.text, err = json.Marshal(pins)
	return err
}

// After eight days the node loses all but its pins and manifests, and the registry is away.
func TestPinKeepsTheReferrersOfAnAttestation(t *testing.T) {
	for _, source := range []string{"API", "tag", "none"} {
		t.Run(source, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, next := newWorld(t, Config{}), newWorld(t, Config{})
				repo := w.origin.repo("h.example", "team/app")
				i := oci.Image{Ref: oci.Ref{Registry: "h.example", Repository: "team/app"}, Digest: w.addImage(repo, "latest", 100).manifest}
				switch source {
				case "API":
					repo.Put(repo.name+"/referrers/"+i.Digest.String(), v1.MediaTypeImageIndex, []byte(signedList))
				case "tag":
					repo.put(oci.ReferrersTag(i.Digest), v1.MediaTypeImageIndex, []byte(signedList))
				}
				_, manifestErr := w.names.Lookup(t.Context(), i, "")
				want, listErr := w.names.LookupReferrers(t.Context(), i, "", true)
				pins := new(storedPins)
				note := w.names.NoteFor(i, i.Digest, []digest.Digest{i.Digest}, nil)
				if err := errors.Join(manifestErr, listErr, pins.Save([]names.Pin{{Image: i, PinNote: note}})); err != nil {
					t.Fatal(err)
				}
				w.join(pins)
				ctx, cancel := context.WithTimeout(t.Context(), 8*day)
				defer cancel()
				_ = w.names.Run(ctx)

				next.succeed(w)
				next.join(pins)
				next.names.PinsChanged()
				next.origin.down = errNoRoute
				rec := next.do("GET", referrersPath(i.Digest), "User-Agent", "docker/29")
				if rec.Code != 200 || !bytes.Equal(rec.Body.Bytes(), want.Data) || (rec.Body.String() == signedList) == (source == "none") {
					t.Errorf("%d %s", rec.Code, rec.Body)
				}
			})
		})
	}
}

func TestRefusedAttestationLeavesTheImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
		w.origin.down = &fakeError{status: 403}
		i := oci.Image{Ref: oci.Ref{Registry: "h.example", Repository: "team/app"}, Digest: digest.FromString("attestation")}
		if _, err := w.names.LookupArtifact(t.Context(), i, ""); oci.Status(err) != 403 {
			t.Errorf("got %v", err)
		}
		w.origin.down = errNoRoute
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
	})
}

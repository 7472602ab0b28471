package outage

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// forecast is what `meshd doctor --outage --json` says about an image.
type forecast struct {
	Level, Found, Digest string
	NamedBy              string `json:"named_by"`
	From, Missing        []string
	Until                time.Time
}

// askDoctor checks an image at a node, with a login unless that is "".
func askDoctor(t *testing.T, n *harness.Node, image, login string) forecast {
	t.Helper()
	args := []string{"doctor", "--outage", "--json", image}
	if login != "" {
		file := filepath.Join(t.TempDir(), "login")
		harness.Must(t, os.WriteFile(file, []byte(login), 0o600))
		args = append(args, "--credentials", file)
	}
	out, err := n.Run(t, args...)
	var list []forecast
	if json.Unmarshal([]byte(out), &list) != nil || len(list) != 1 || (err == nil) != (list[0].Level == "ok") {
		t.Fatalf("want one check and an exit code that fits it, got %s, error %v", out, err)
	}
	return list[0]
}

// TestDoctorForetellsAnOutage: while the registry is well, doctor says what containerd then gets in
// an outage, and the registry hears nothing of the question.
func TestDoctorForetellsAnOutage(t *testing.T) {
	const day = 24 * time.Hour
	s := newSite(t, "--vouch", harness.RegistryHost+"/private/prod/*")
	s.Start(t, host, host)
	trusted, n := s.Nodes[0], s.Nodes[1]
	public, unknown, partial := s.push(t, "team/app"), s.push(t, "team/unknown"), s.push(t, "team/partial")
	own, foreign, vouched := s.push(t, "private/own"), s.push(t, "private/foreign"), s.push(t, "private/prod/app")
	began := time.Now()
	harness.Must(t, pull(t, trusted, foreign, login))
	harness.Must(t, pull(t, trusted, vouched, login))
	harness.Must(t, harness.HTTPPull(t.Context(), trusted.Mirror(), public))
	for _, b := range partial.Blobs()[:2] { // before the manifest, so that nothing is prefetched
		harness.Must(t, answers(trusted, partial.Repo+"/blobs/"+b.Digest.String(), http.StatusOK)())
	}
	harness.Must(t, answers(trusted, partial.Repo+"/manifests/"+partial.Tag, http.StatusOK)())
	harness.Must(t, pull(t, n, own, login))

	rows := []struct {
		name          string
		img           *harness.Image
		login         string
		from, missing string
		lasts         time.Duration
	}{
		{name: "public, at a peer", img: public, from: trusted.Host, lasts: 7 * day},
		{name: "never pulled", img: unknown, missing: unknown.Tag},
		{name: "a layer is nowhere", img: partial, missing: partial.Blobs()[2].Digest.String()},
		{name: "private, same login", img: own, login: login, from: "this host", lasts: day},
		{name: "private, other login", img: own, login: "bob:other", missing: own.Tag},
		{name: "private, no login", img: own, missing: own.Tag},
		{name: "private, at a peer", img: foreign, login: login, missing: foreign.Tag},
		{name: "private, vouched for", img: vouched, from: trusted.Host, lasts: 7 * day},
	}
	var requests atomic.Int64
	s.set(func(*http.Request) int { requests.Add(1); return 0 })
	for _, row := range rows {
		f := askDoctor(t, n, nameOf(row.img), row.login)
		t.Logf("%s: %s", row.name, f.Found)
		switch asked := f.Until.Add(-row.lasts); {
		case row.missing != "":
			if f.Level != "fail" || !slices.Equal(f.Missing, []string{row.missing}) {
				t.Errorf("%s: %+v, want %s to be missing", row.name, f, row.missing)
			}
		case f.Level != "ok" || f.Digest != row.img.Digest.String() || !strings.Contains(fmt.Sprint(f.From), row.from):
			t.Errorf("%s: %+v, want %s from %s", row.name, f, row.img.Digest, row.from)
		case strings.Contains(f.NamedBy, trusted.Host) != (row.from == trusted.Host):
			t.Errorf("%s: named by %q", row.name, f.NamedBy)
		case asked.Before(began.Add(-time.Hour)) || asked.After(time.Now()):
			t.Errorf("%s: until %v, want %v after the pull", row.name, f.Until, row.lasts)
		}
	}
	out, err := n.Run(t, "doctor", "--outage", public.Repo+"@"+public.Digest.String(), nameOf(unknown))
	if err == nil || !strings.HasPrefix(out, "ok ") || !strings.Contains(err.Error(), "1 of 2 checks failed") {
		t.Errorf("a digest and an unknown tag: %s, error %v", out, err)
	}
	if got := requests.Load(); got > 0 {
		t.Errorf("the registry got %d requests", got)
	}
	if len(n.MissingBlobs(t, public)) != len(public.Blobs()) || strings.Contains(n.Output(), "registry unavailable") {
		t.Error("the checks have fetched layers, or logged an outage")
	}

	s.set(always(http.StatusServiceUnavailable))
	var pulls []func() error
	for _, row := range rows {
		pulls = append(pulls, func() error {
			if err := pull(t, n, row.img, row.login); (err == nil) != (row.missing == "") {
				return fmt.Errorf("%s: doctor was wrong: the pull's error is %v", row.name, err)
			}
			return nil
		})
	}
	harness.Concurrently(t, pulls...)
}

// TestDoctorRemembersNoTag: a tag that moves after a check names the new image in an outage.
func TestDoctorRemembersNoTag(t *testing.T) {
	s := newSite(t)
	s.Start(t, seed, host)
	var img *harness.Image
	for range 2 {
		img = s.push(t, "team/app")
		run(t, s.Nodes[0], "preheat", "--wait", nameOf(img))
		if f := askDoctor(t, s.Nodes[1], nameOf(img), ""); f.Level != "ok" || f.Digest != img.Digest.String() {
			t.Errorf("%+v, want %s", f, img.Digest)
		}
	}
	s.set(always(http.StatusServiceUnavailable))
	harness.Must(t, harness.HTTPPull(t.Context(), s.Nodes[1].Mirror(), img))
}

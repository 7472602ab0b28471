package access

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

const good, bad = "Basic Z29vZDp4", "Basic YmFkOng="

var (
	usual = Config{
		GrantTTL: time.Minute, RefusalTTL: 10 * time.Second, StaleTTL: 7 * 24 * time.Hour, StalePrivateTTL: 24 * time.Hour,
		Patience: time.Minute, MaxGrants: 1 << 16, Renew: func(context.Context, Caller, digest.Digest) {},
	}
	app   = oci.Ref{Registry: "h.example", Repository: "team/app"}
	layer = digest.FromString("layer")
	image = Manifest{Digest: digest.FromString("manifest"), Size: 8, Parts: []oci.Part{{Digest: layer, Size: 5}}}
)

// status is a registry that gives this answer to everything, and the error for it. 0 is no answer.
type status int

func (s status) Error() string                            { return fmt.Sprint("status ", int(s)) }
func (s status) HTTP() (int, http.Header, []byte)         { return int(s), nil, nil }
func (s status) Sent(oci.Ref, digest.Digest, string) bool { return false }
func (s status) Waiting(string) error                     { return nil }
func (s status) Answers(context.Context, string) bool     { return s != 0 }

func (s status) AskBlob(context.Context, oci.Ref, digest.Digest, string, bool) (int64, error) {
	return 5, s.err()
}

func (s status) err() error {
	if s == http.StatusOK {
		return nil
	}
	return s
}

// allowFunc is AllowBlob or AllowRange.
type allowFunc func(*Rules, context.Context, Caller, digest.Digest) (Grant, error)

// tries asks for the image as the mirror does, and reports whether the caller gets each part.
func tries(ctx context.Context, a *Rules, c Caller, says status, allow allowFunc) (manifest, blob bool) {
	synctest.Wait() // for renewals
	a.origin = says
	manifest = a.AllowManifest(ctx, c, image, false, func(context.Context) error {
		if says == http.StatusOK {
			a.Allowed(c, image, time.Now())
		}
		return says.err()
	}, func(err error) error { return err }) == nil
	g, err := allow(a, ctx, c, layer)
	if err == nil && g.holder(c).Auth != "" {
		err = a.ConfirmBlob(ctx, c, layer, g)
	}
	return manifest, err == nil
}

// meaning returns what the words in a cell of the table stand for.
func meaning[V any](t *testing.T, cell string, words map[string][]V) (all []V) {
	for word := range strings.SplitSeq(strings.TrimSpace(cell), ", ") {
		values, ok := words[word]
		if !ok {
			t.Fatalf("unknown word %q in the table", word)
		}
		all = append(all, values...)
	}
	return all
}

// TestTable tries each row of the table in the package comment.
func TestTable(t *testing.T) {
	t.Run("blob", func(t *testing.T) { tryTable(t, (*Rules).AllowBlob) })
	t.Run("range", func(t *testing.T) { tryTable(t, (*Rules).AllowRange) })
}

func tryTable(t *testing.T, allow allowFunc) {
	doc, err := os.ReadFile("doc.go")
	rows := regexp.MustCompile(`(?m)^//\t\|(.*)\|(.*)\|(.*)\|(.*)\| (yes|no) +\|$`).FindAllStringSubmatch(string(doc), -1)
	if err != nil || len(rows) != bytes.Count(doc, []byte("//\t|"))-1 {
		t.Fatalf("%d rows understood: %v", len(rows), err)
	}
	callers := map[string][]Caller{
		"nobody": nil, "login": {{app, good}}, "other": {{app, bad}}, "anonymous": {{app, ""}},
		"elsewhere": {{oci.Ref{Registry: app.Registry, Repository: "other"}, good}, {oci.Ref{Registry: "other.example", Repository: app.Repository}, good}},
	}
	answers := map[string][]status{"200": {200}, "refusal": {401, 403, 404, 410}, "outage": {0, 429, 500, 503}}
	for _, row := range rows {
		last := usual.StalePrivateTTL
		if strings.Contains(row[1], "anonymous") {
			last = usual.StaleTTL
		}
		ages := map[string][]time.Duration{
			"-": {0}, "fresh": {usual.GrantTTL - 1}, "stale": {usual.GrantTTL, last - 1}, "expired": {last}, "any": {0, time.Hour, last},
		}
		for _, age := range meaning(t, row[2], ages) {
			for _, c := range meaning(t, row[3], callers) {
				for _, says := range meaning(t, row[4], answers) {
					synctest.Test(t, func(t *testing.T) {
						a := New(usual, nil)
						defer a.Close()
						for _, first := range meaning(t, row[1], callers) {
							tries(t.Context(), a, first, http.StatusOK, allow)
						}
						time.Sleep(age)
						if manifest, blob := tries(t.Context(), a, c, says, allow); manifest != (row[5] == "yes") || blob != manifest {
							t.Errorf("%s\nafter %v, %v, %v: manifest %t, blob %t", row[0], age, c, says, manifest, blob)
						}
					})
				}
			}
		}
	}
}

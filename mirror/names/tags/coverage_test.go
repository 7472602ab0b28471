package tags

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// unlisted is a tag of a registry that no member has in its settings.
var unlisted = names.TagName(oci.Ref{Registry: "other.example", Repository: "team/app"}, "v1")

// checkCoverage compares the coverage of all tags that a host has pulled. It must not ask the registry.
func (m *member) checkCoverage(when string, want Finding, nodes ...*member) {
	s := m.site
	s.t.Helper()
	var ids []peer.ID
	for _, n := range nodes {
		ids = append(ids, n.host.ID())
	}
	slices.Sort(ids)
	before := s.Sent(origintest.Manifests)
	if got := m.Coverage(s.ctx, m.PulledTags()); got.Finding != want || !slices.Equal(got.Nodes, ids) {
		s.t.Errorf("%s: got %+v, want %v at %v", when, got, want, ids)
	}
	if s.Sent(origintest.Manifests) != before {
		s.t.Errorf("%s: the registry was asked", when)
	}
}

// serveUnable answers as a node does for a registry that it may not ask, and counts the questions.
func (m *member) serveUnable(questions *atomic.Int64) (stop func()) {
	return m.network.Serve(func(_ context.Context, _ peer.ID, s io.ReadWriter) error {
		questions.Add(1)
		if err := readMessage(s, maxMessage, new(question)); err != nil {
			return err
		}
		return json.NewEncoder(s).Encode(reply{Report: &report{}, Ability: notAllowed})
	})
}

func TestCoverageSaysWhatTheWitnessesKnow(t *testing.T) {
	inSite(t, func(s *site, host, witness, other *member) {
		s.push(unlisted)
		host.pull(unlisted)
		s.run(witness)
		host.checkCoverage("nobody is trusted", NoWitness)
		host.trust(witness, host)
		host.checkCoverage("the host is trusted", NoWitness)
		host.trust(other)
		host.checkCoverage("stopped", NoReply, other)
		s.run(other)
		host.trust(witness, other)
		host.checkCoverage("not allowed", NotAllowed, witness, other)
		witness.allowed.Store(unlisted.Registry, nil)
		host.checkCoverage("allowed, but not told", Missing, witness)
		witness.knows(unlisted, "another image")
		host.checkCoverage("another version", Missing, witness)
		time.Sleep(time.Second)
		host.pull(unlisted)
		s.run(host)
		time.Sleep(time.Second)
		host.checkCoverage("told", Known, witness)
	})
}

func TestWitnessThatTheRegistryRefusesCoversNothing(t *testing.T) {
	for _, status := range []int{http.StatusForbidden, http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		inSite(t, func(s *site, host, witness, _ *member) {
			s.push(name)
			host.pull(name)
			s.Intercept(origintest.Manifests, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { w.WriteHeader(status) })
			host.trust(witness)
			s.run(witness, host)
			time.Sleep(time.Minute)
			if got := host.Coverage(s.ctx, host.PulledTags()); got.Finding == Known {
				t.Errorf("%d: %+v", status, got)
			}
		})
	}
}

func TestCoverageIncludesTheOldestTag(t *testing.T) {
	inSite(t, func(s *site, host, witness, _ *member) {
		for i := range 3 * maxSample {
			n := names.TagName(app, fmt.Sprint("v", i))
			s.push(n)
			host.pull(n)
			if i > 0 {
				witness.pull(n)
			}
		}
		host.trust(witness)
		s.run(witness)
		host.checkCoverage("only the oldest is missing", Missing, witness)
	})
}

func TestWitnessTakesNoRecordFromAHostThatItTrusts(t *testing.T) {
	inSite(t, func(s *site, host, witness, _ *member) {
		host.trust(witness)
		witness.trust(host)
		s.run(witness, host)
		s.push(unlisted)
		host.pull(unlisted)
		time.Sleep(time.Second)
		host.checkCoverage("trusted", NotAllowed, witness)
		if rep := witness.Report(unlisted); !rep.At.IsZero() {
			t.Errorf("the witness has a record without a request of its own: %+v", rep)
		}
	})
}

func TestWitnessCatchesUpOnceARegistryIsAllowed(t *testing.T) {
	for _, change := range []string{"none", "restart"} {
		inSite(t, func(s *site, host, witness, _ *member) {
			start := func() (stop func()) { return New(witness.cfg, witness.network).runUntilStopped(s) }
			stop := start()
			host.trust(witness)
			s.run(host)
			d := s.push(unlisted)
			host.pull(unlisted)
			time.Sleep(20 * time.Minute)
			if heads := s.Sent(origintest.Manifests).Heads; heads != 1 || witness.Report(unlisted).Digest != "" {
				t.Fatalf("the witness has asked a registry that it has not allowed: %d questions", heads)
			}
			if change != "none" {
				stop()
				time.Sleep(10 * time.Minute)
				start()
			}
			witness.allowed.Store(unlisted.Registry, nil)
			time.Sleep(10 * time.Second)
			if witness.Report(unlisted).Digest != d {
				t.Errorf("%s: the witness has not learnt the tag", change)
			}
			witness.allowed.Clear()
			if !witness.MayAskForPeer(unlisted.Ref) {
				t.Error("the witness gives the tag to others, but could not check a refusal of it")
			}
		})
	}
}

func (t *Tags) runUntilStopped(s *site) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	s.running.Go(func() { _ = t.Run(ctx) })
	synctest.Wait()
	return func() {
		cancel()
		synctest.Wait()
	}
}

// The number of questions does not depend on the number of dropped tags.
func TestHostOfALargeMeshRarelyAsksAboutDroppedNews(t *testing.T) {
	inSite(t, func(s *site, host, witness, _ *member) {
		var questions atomic.Int64
		defer witness.serveUnable(&questions)()
		host.trust(witness)
		host.cfg.Members = func() int { return 5000 }
		s.run(host)
		for i := range 20 {
			n := names.TagName(unlisted.Ref, fmt.Sprint("v", i))
			s.push(n)
			host.pull(n)
		}
		time.Sleep(5 * time.Minute)
		questions.Store(0)
		time.Sleep(time.Hour)
		if got := questions.Load(); got != 6 {
			t.Errorf("%d questions in an hour, want 6", got)
		}
	})
}

package mirror

import (
	"context"
	"net/http"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

// If a name begins with the registry in the query parameter ns, it can mean two repositories.
// containerd sends lab.test/app with ns=lab.test for the repository lab.test/app of that registry,
// and with override_path for the repository app. The mirror first asks for the whole name,
// lab.test/app.

const (
	maxChoices = 4096
	// shortTTL is how long pulls by tag go to the repository of the short name, before the mirror
	// asks for the whole name again.
	shortTTL = time.Minute
)

// repositoryChoice says which of its two repositories an ambiguous name turned out to mean.
type repositoryChoice struct {
	short bool      // the repository is the name without the registry in front
	at    time.Time // when the registry served a manifest of it
}

// repositoryChoices remembers which repository each ambiguous name means. The key is the
// repository with the whole name.
type repositoryChoices struct {
	known *lru.Cache[oci.Ref, repositoryChoice]
}

func newRepositoryChoices() repositoryChoices {
	return repositoryChoices{lrucache.New[oci.Ref, repositoryChoice](maxChoices)}
}

// wholeName returns the repository that has exactly this name, with the registry in front:
// lab.test/app in the example above. ref is the repository that resolve has found for the name.
// The second result is false if both are the same repository, or if the registry cannot have a
// repository with such a name. Docker Hub has no names that repeat the registry.
func wholeName(name string, ref oci.Ref) (oci.Ref, bool) {
	whole := oci.Ref{Registry: ref.Registry, Repository: name}
	return whole, name != ref.Repository && ref.Registry != oci.DockerHub && oci.ValidRepository(name)
}

// prefixed returns ref with the registry in front of the repository's name.
func prefixed(ref oci.Ref) oci.Ref {
	return oci.Ref{Registry: ref.Registry, Repository: ref.Registry + "/" + ref.Repository}
}

// Saved returns what the resolver saves. It also marks the repositories that clients name with the
// registry in front.
func (m *Mirror) Saved() names.Saved {
	s := m.names.Saved()
	for i, rec := range s.Records {
		known, _ := m.choices.known.Peek(prefixed(rec.Name.Ref))
		s.Records[i].Prefixed = known.short
	}
	return s
}

// Restore takes in what Saved has returned before a restart.
func (m *Mirror) Restore(s names.Saved) {
	m.names.Restore(s)
	for _, rec := range s.Records {
		if rec.Prefixed {
			m.choices.known.ContainsOrAdd(prefixed(rec.Name.Ref), repositoryChoice{short: true, at: rec.At})
		}
	}
}

// serveAmbiguous answers a pull whose name can mean two repositories. The first request of a pull
// finds out which one is meant, and the further ones go there. That costs the pull at most one more
// request.
func (m *Mirror) serveAmbiguous(w http.ResponseWriter, r *http.Request, rq request) error {
	whole, short := rq, rq
	whole.Ref = rq.whole
	known, ok := m.choices.known.Get(rq.whole)
	switch {
	case ok && !known.short:
		return m.serveRepository(w, r, whole)
	case ok && (rq.digest != "" || time.Since(known.at) < shortTTL):
		return m.serveRepository(w, r, short)
	}
	err := m.serveRepository(w, r, whole)
	if err == nil {
		m.choices.found(rq, false)
		return nil
	}
	if !oci.IsRefusal(err) && !(ok && oci.IsOutage(err)) {
		return err
	}
	shortErr := m.serveRepository(w, r, short)
	if shortErr == nil {
		m.choices.found(rq, true)
		return nil
	}
	if oci.IsRefusal(shortErr) && oci.Status(shortErr) != http.StatusUnauthorized {
		return err // about the name that the client sent
	}
	return shortErr
}

// choosePushed chooses the repository for a push whose name can mean two repositories. If an
// earlier pull has shown which one is meant, the push goes there. Otherwise it goes to the
// repository that exists. If neither or both exist, it goes to the one with the whole name. All
// requests of a push get the same repository.
func (m *Mirror) choosePushed(ctx context.Context, rq request) request {
	if rq.whole.Repository == "" {
		return rq
	}
	known, ok := m.choices.known.Get(rq.whole)
	if !ok {
		whole, short := rq.caller, rq.caller
		whole.Ref = rq.whole
		known = repositoryChoice{short: !m.exists(ctx, whole) && m.exists(ctx, short), at: time.Now()}
		m.choices.known.Add(rq.whole, known)
	}
	if !known.short {
		rq.Ref = rq.whole
	}
	return rq
}

// exists asks the registry whether a repository exists.
func (m *Mirror) exists(ctx context.Context, c caller) bool {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.ManifestTimeout)
	defer cancel()
	resp, err := m.origin.Do(ctx, origin.Request{
		Ref: c.Ref, Method: http.MethodGet, Path: "tags/list", RawQuery: "n=1", Header: http.Header{}, Authorization: c.Auth,
	})
	if err != nil {
		return false
	}
	resp.Body.Close()
	return true
}

// found is called when a repository has answered a request. If it served a manifest, found
// remembers that the ambiguous name means this repository: the one with the short name if short is
// true. Other answers prove nothing: some registries serve a blob under every name.
func (s repositoryChoices) found(rq request, short bool) {
	if rq.endpoint == endpointManifest {
		s.known.Add(rq.whole, repositoryChoice{short: short, at: time.Now()})
	}
}

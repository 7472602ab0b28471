package mirror

import "sync"

// Stats counts events since the start.
type Stats struct {
	Active        int64 // requests being served now
	Requests      int64 // all requests
	Failures      int64 // answers with a status of 400 or more, except the challenge on /v2/
	Shed          int64 // failures because of Config.MaxRequests
	ManifestPulls int64 // manifests sent by GET
	BlobPulls     int64 // blobs and ranges sent to the end
	BlobBytes     int64 // body bytes of blobs, including those of aborted ones
	Aborted       int64 // blobs that either side ended after the first byte
	GrantHits     int64 // requests allowed by a fresh grant
	StaleGrants   int64 // requests allowed by a stale grant during an outage
	StaleTags     int64 // pulls by tag answered with the tag's last manifest during an outage
	TagHits       int64 // pulls by tag answered within Config.TagTTL without asking the registry
	OriginAsks    int64 // questions put to registries
	Coalesced     int64 // requests that shared the question of another one
	Refusals      int64 // requests answered by a cached denial
	Tokens        int64 // tokens given to clients
	Pushes        int64 // requests of pushes and deletions forwarded
	Grants        int64 // grants in memory now
}

// counters are the Stats of a mirror. It is safe for concurrent use.
type counters struct {
	mu sync.Mutex // guards Stats
	Stats
}

// add adds n to a field of c.Stats.
func (c *counters) add(field *int64, n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*field += n
}

// Stats returns the counters.
func (m *Mirror) Stats() Stats {
	m.stats.mu.Lock()
	defer m.stats.mu.Unlock()
	s := m.stats.Stats
	a := m.names.Stats()
	s.GrantHits, s.StaleGrants, s.Coalesced, s.Refusals, s.Grants = a.GrantHits, a.StaleGrants, a.Coalesced, a.Refusals, a.Grants
	s.OriginAsks, s.StaleTags, s.TagHits = a.OriginAsks, a.StaleTags, a.TagHits
	return s
}

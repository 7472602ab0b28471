package origin

import (
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

const (
	maxSent = 4096
	sentTTL = time.Minute
)

// sentKey is a blob in a repository, and the credentials that it was sent to.
type sentKey struct {
	registry, repository string
	digest               digest.Digest
	cred                 [32]byte
}

// sent remembers which private blobs a registry has begun to send, and when. That proves that the client
// may read them. It is safe for concurrent use.
type sent struct {
	known *lru.Cache[sentKey, time.Time]
}

func (s sent) note(q *query, d digest.Digest, a *answer) {
	if q.cred.header != "" && a.dropLink == nil {
		s.known.Add(sentKey{q.ep.name, q.repository, d, q.cred.id}, time.Now())
	}
}

// Sent reports whether the registry has answered a GET for a blob with these credentials within the last
// minute.
func (c *Client) Sent(ref oci.Ref, d digest.Digest, authorization string) bool {
	at, ok := c.sent.known.Get(sentKey{oci.Canonical(ref.Registry), ref.Repository, d, newCredential(authorization).id})
	return ok && time.Since(at) < sentTTL
}

package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	// A read that is cancelled earlier than minUnanswered says nothing about the registry.
	minUnanswered = 500 * time.Millisecond
	// failuresInARow is how many failed reads count as trouble even if the registry answers a
	// HEAD. failuresCountFor is how long they count.
	failuresInARow   = 3
	failuresCountFor = time.Hour

	recheckInterval = 10 * time.Second
	recheckTimeout  = 10 * time.Second
	recheckFor      = 24 * time.Hour // after the last read: the registry may have been given up
)

// Reads tracks the registries from which a seed cannot read. That makes no pull fail, because
// hosts then read from the registry themselves. A failed read makes a registry suspect, and HEAD
// requests for the same blob confirm or clear the suspicion. All methods may be called from any
// goroutine, and do nothing on a nil Reads.
type Reads struct {
	head func(context.Context, origin.BlobRequest) (int64, error)

	mu       sync.Mutex
	suspects map[string]*suspect // by registry; only those whose last read has failed
}

type suspect struct {
	blob      origin.BlobRequest // of the last read, without credentials
	loggedIn  bool               // the last read had credentials
	last      time.Time          // of the last read
	why       string
	failures  int
	headFails bool
}

// NewReads returns a Reads that asks registries with head.
func NewReads(head func(context.Context, origin.BlobRequest) (int64, error)) *Reads {
	return &Reads{head: head, suspects: make(map[string]*suspect)}
}

const noAnswer = "no answer"

// whyFailed says in a few words what is wrong with the seed's connection to a registry. It returns
// "" if err shows no such fault.
func whyFailed(err error, loggedIn bool) string {
	var e *origin.Error
	switch {
	case err == nil, errors.Is(err, oci.ErrNotFound), errors.Is(err, origin.ErrRange), errors.Is(err, origin.ErrNoRange),
		errors.Is(err, origin.ErrReference), errors.Is(err, oci.ErrUnauthorized) && !loggedIn:
		return ""
	case errors.As(err, &e) && e.Status >= 400:
		return fmt.Sprint("status ", e.Status)
	case errors.Is(err, origin.ErrRefused), errors.Is(err, origin.ErrInvalid):
		return "no usable answer"
	}
	return noAnswer
}

// Note takes the result of a request for a blob that began at some time.
func (r *Reads) Note(ctx context.Context, q origin.BlobRequest, began time.Time, err error) {
	if r == nil || err != nil && ctx.Err() != nil && time.Since(began) < minUnanswered {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	why := whyFailed(err, q.Authorization != "")
	if why == "" {
		delete(r.suspects, q.Registry)
		return
	}
	s := r.suspects[q.Registry]
	if s == nil {
		s = &suspect{}
		r.suspects[q.Registry] = s
	}
	s.blob, s.last, s.why = origin.BlobRequest{Ref: q.Ref, Digest: q.Digest}, time.Now(), why
	s.loggedIn = q.Authorization != ""
	s.failures++
}

// Run asks the suspected registries again and again until ctx is done, and returns nil.
func (r *Reads) Run(ctx context.Context) error {
	for r != nil && sleep.For(ctx, recheckInterval) {
		var wg sync.WaitGroup
		for _, q := range r.due() {
			wg.Go(func() { r.recheck(ctx, q) })
		}
		wg.Wait()
	}
	return nil
}

// due drops old suspects, and returns the blobs of the others.
func (r *Reads) due() (out []origin.BlobRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, s := range r.suspects {
		if age := time.Since(s.last); age > recheckFor || !s.headFails && age > failuresCountFor {
			delete(r.suspects, name)
		} else {
			out = append(out, s.blob)
		}
	}
	return out
}

func (r *Reads) recheck(ctx context.Context, q origin.BlobRequest) {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	_, err := r.head(ctx, q)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch s, why := r.suspects[q.Registry], whyFailed(err, false); {
	case s == nil: // a read has succeeded meanwhile
	case why != "" && !(s.loggedIn && errors.Is(err, oci.ErrDenied)):
		s.headFails, s.why = true, why
	case s.headFails || s.why == noAnswer || s.failures < failuresInARow:
		delete(r.suspects, q.Registry)
	}
}

// Failing returns a sentence for each registry from which the seed cannot read.
func (r *Reads) Failing() (out []string) {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(r.suspects)) {
		if s := r.suspects[name]; s.headFails || s.failures >= failuresInARow {
			out = append(out, fmt.Sprintf("the seed cannot read from %s: %s", name, s.why))
		}
	}
	return out
}

// checkReads names the registries from which this seed cannot read.
func (n *Node) checkReads(context.Context) (out []Check) {
	for _, found := range n.Reads.Failing() {
		out = append(out, Check{Warn, "seed", found, "see \"origin failed\" in its log, and check its connection to the registry and its login; meanwhile hosts read from the registry themselves"})
	}
	return out
}

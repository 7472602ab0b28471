package names

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/retryafter"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/origin"
)

// A registry is down only if the client's own pull would fail too. This file decides when that is.

const (
	// StalePatience is how long a client waits for a registry that does not respond at /v2/ either.
	// It is long enough to give up a silent address, after 5 s, and to try the next one.
	StalePatience = 8 * time.Second
	// slowPatience is the same for a registry that does respond there. containerd gives up after 30 s.
	slowPatience = 27 * time.Second
	// hubPatience is the same for models, whose clients give up after 10 s.
	hubPatience = 5 * time.Second
	// pingDelay is how long a request waits before the node asks /v2/.
	pingDelay = 2 * time.Second
	// errorTime is how long errors have to last, and retryPause is the pause between two tries.
	errorTime  = 3 * time.Second
	retryPause = time.Second

	// OutageTTL is how long a registry is not asked about a repository again after it has failed.
	// Records serve meanwhile. Its other repositories may still work.
	OutageTTL = 5 * time.Second
	// sameOutage is how long a further failure belongs to the same outage, unless the registry has
	// responded in between.
	sameOutage = time.Minute
)

var (
	// ErrAway means that the registry has just failed to respond about the repository.
	ErrAway = errors.New("the registry does not answer")
	// ErrTryLogin means that the request is to be repeated with the client's credentials.
	ErrTryLogin = errors.New("a login may help")
)

// outage says when a repository was last found to be down.
type outage struct {
	at     time.Time
	served bool // a record has served in its place
	// unanswered is the name whose request has got no response at all. It is empty after an error response.
	unanswered Name
}

// answerOr returns the registry's answer to a question about a name, which it gets by calling ask.
// If the registry is down, fallback may answer from a record. Then stale is true. A slow request
// goes on in the background, and is recorded.
//
// If fallback has no answer either, the client waits as it would without the mirror: some
// registries need minutes, for example a cache that has to get the image first. The wait ends
// early if fallback returns ErrTryLogin. For some clients it also ends if this node cannot connect
// to the registry (ownway.go). If the connection succeeds after all while fallback is searching,
// the context of fallback is cancelled.
func answerOr[V any](ctx context.Context, r *Resolver, auth string, n Name, ask func(context.Context) (V, error), fallback func(context.Context, error) (V, error)) (value V, stale bool, err error) {
	c := Caller{n.Ref, auth}
	if r.needsProxy(ctx, c.Ref) {
		value, err = fallback(ctx, ErrNeedsProxy)
		return value, err == nil, err
	}
	if cause := r.lastFailureFor(c, n); cause != nil {
		value, err = fallback(ctx, cause)
		if err == nil || errors.Is(err, ErrTryLogin) {
			return value, true, err
		}
	}
	wait, stop := r.untilSilent(ctx, n)
	defer stop()
	unreached, reached := context.WithCancel(ctx) // ends if a slow connection comes after all
	defer reached()
	began := time.Now()
	value, err = askIfReached(origin.WhenReached(wait, reached), ask)
	if errors.Is(err, errUnreached) {
		value, err = fallback(unreached, err)
		if err != nil && unreached.Err() == nil {
			return value, false, err
		}
		value, err = ask(wait) // it is too early to serve a record
	}
	for again := !n.Model && !r.hasFailedLately(c.Ref); again && mayBeBrief(err) && sleep.For(wait, retryPause); {
		again = time.Since(began) < errorTime
		value, err = ask(wait)
	}
	silent := wait.Err() != nil && (isDown(err) || errors.Is(err, context.Canceled))
	if silent {
		err = cmp.Or(r.registries.Waiting(c.Ref.Registry), ErrAway)
	}
	for ; isDown(err) && ctx.Err() == nil; silent = false {
		cause := err
		value, err = fallback(ctx, cause)
		if err == nil || errors.Is(err, ErrTryLogin) && !oci.IsLimit(cause) {
			r.noteFailure(c, n, cause)
			return value, true, err
		}
		if !silent {
			r.noteUnserved(c.Ref, cause)
			break
		}
		value, err = ask(ctx)
	}
	return value, false, err
}

// untilSilent returns a context that ends when a request for a name has waited so long that the
// registry counts as down. In a known outage only tags get the longer wait, or a pull would wait
// that long for each of its layers.
func (r *Resolver) untilSilent(ctx context.Context, n Name) (_ context.Context, stop func()) {
	switch {
	case n.Model:
		return context.WithTimeout(ctx, hubPatience)
	case n.isFixed() && r.hasFailedLately(n.Ref):
		return context.WithTimeout(ctx, StalePatience)
	}
	ctx, cancel := context.WithTimeout(ctx, slowPatience)
	ping := time.AfterFunc(pingDelay, func() {
		wait, end := context.WithTimeout(ctx, StalePatience-pingDelay)
		defer end()
		if r.registries.Answers(wait, n.Registry) {
			return
		}
		<-wait.Done()
		if r.registries.Waiting(n.Registry) == nil {
			cancel()
		}
	})
	return ctx, func() {
		ping.Stop()
		cancel()
	}
}

// isDown reports whether an error lets a record serve. The client gets any other error.
func isDown(err error) bool {
	var certificate *tls.CertificateVerificationError
	var large oci.TooLargeError
	return isOutage(err) && !errors.As(err, &certificate) && !errors.As(err, &large) && !isShortLimit(err)
}

// isShortLimit reports whether an error is a 429 whose pause a client can wait for.
func isShortLimit(err error) bool {
	pause := pauseOf(err)
	return oci.IsLimit(err) && pause > 0 && pause <= origin.ShortLimit
}

// pauseOf returns how long the registry has asked to wait, or 0.
func pauseOf(err error) time.Duration {
	var response oci.OriginError
	if !errors.As(err, &response) {
		return 0
	}
	_, header, _ := response.HTTP()
	return retryafter.Of(header)
}

// mayBeBrief reports whether an error is one that has to last for errorTime. The registry is down at
// once after a 429, and if this node gets no connection to it.
func mayBeBrief(err error) bool {
	var failure *net.OpError
	var lookup *net.DNSError
	switch {
	case !isDown(err), oci.IsLimit(err):
		return false
	case errors.Is(err, origin.ErrLoginPaused), errors.Is(err, origin.ErrRefused):
		return false
	case errors.As(err, &failure):
		return failure.Op != "dial" && failure.Op != "proxyconnect"
	}
	return !errors.As(err, &lookup)
}

// noteFailure records that the registry is down. For OutageTTL, records then serve without waiting
// for the registry. A 429 counts only for the caller's own credentials.
func (r *Resolver) noteFailure(c Caller, n Name, cause error) {
	switch {
	case !isDown(cause), errors.Is(cause, origin.ErrLoginPaused): // that says nothing about the registry
	case oci.IsLimit(cause):
		r.throttled.Add(r.repositoryKey(c), denial{cause, time.Now().Add(OutageTTL)})
	case oci.Status(cause) != 0:
		r.outages.Add(c.Ref, outage{at: time.Now(), served: true})
	default:
		r.outages.Add(c.Ref, outage{at: time.Now(), served: true, unanswered: n})
	}
}

// noteUnserved records that the registry is down, although no record has served. The next client does not
// wait for errorTime again, but it does ask the registry.
func (r *Resolver) noteUnserved(ref oci.Ref, cause error) {
	if mayBeBrief(cause) && !r.Away(ref) {
		r.outages.Add(ref, outage{at: time.Now()})
	}
}

// lastFailure returns why the registry has just failed to answer the caller, nil if it has not.
func (r *Resolver) lastFailure(c Caller) error {
	if no, ok := r.throttled.Get(r.repositoryKey(c)); ok && time.Now().Before(no.until) {
		return no.err
	}
	if r.Away(c.Ref) {
		return ErrAway
	}
	return nil
}

// lastFailureFor is lastFailure for a request for a name. A tag is asked for again unless its own
// request has got no response, because the client would get an old image while the registry names a new one.
func (r *Resolver) lastFailureFor(c Caller, n Name) error {
	err := r.lastFailure(c)
	if last, _ := r.outages.Get(c.Ref); errors.Is(err, ErrAway) && n.isImageTag() && !n.isFixed() && last.unanswered != n {
		return nil
	}
	return err
}

// Away reports whether the registry has just failed to answer a question about a repository.
func (r *Resolver) Away(ref oci.Ref) bool {
	last, _ := r.outages.Get(ref)
	return last.served && time.Since(last.at) < OutageTTL
}

func (r *Resolver) hasFailedLately(ref oci.Ref) bool {
	last, _ := r.outages.Get(ref)
	return time.Since(last.at) < sameOutage
}

package harbor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/seed/notify"
	"github.com/meshd-project/meshd/seed/preheat"
)

var log = logging.Logger("meshd/harbor")

const (
	maxBody = 1 << 20 // bytes of a request

	// Limits for one sender. All senders together may have twice as much.
	maxRequests = 64 // served at the same time
	maxUnproven = 8  // bodies read at the same time to check their signatures
)

// Jobs creates and shows preheat jobs. *preheat.Manager implements it.
type Jobs = notify.Jobs

// Notifier preheats pushed images. *notify.Notifier implements it.
type Notifier interface {
	Notify(ctx context.Context, events []notify.Event) (notify.Result, error)
	NotifyImage(ctx context.Context, i preheat.Image) (notify.Result, error)
}

// Config configures the handler.
type Config struct {
	Auth Auth
	// Platforms to preheat for jobs of Harbor. Empty means the node's own platform.
	Platforms []string
	// DefaultRegistry is the registry of images without a host in /v1/notify.
	DefaultRegistry string
	// Registry returns the name of the configured registry at HOST[:PORT]. It must be safe for
	// concurrent use.
	Registry func(host string) (string, bool)
}

type server struct {
	cfg      Config
	jobs     Jobs
	notifier Notifier
	unproven *share.Slots // bodies that are being read to check their signatures, by sender
}

// New returns the handler for all routes.
func New(cfg Config, jobs Jobs, notifier Notifier) http.Handler {
	s := &server{cfg, jobs, notifier, share.New(2*maxUnproven, maxUnproven)}
	mux := http.NewServeMux()
	for pattern, handle := range map[string]func(http.ResponseWriter, *http.Request) error{
		"GET /healthy":                     healthy,
		"GET /_ping":                       healthy,
		"GET /health":                      healthy,
		"POST /oapi/v1/jobs":               s.createJob,
		"GET /oapi/v1/jobs/{id}":           s.getJob,
		"POST /preheats":                   s.createPreheat,
		"GET /preheats/{id}":               s.getPreheat,
		"POST " + distributionPath:         s.notifications,
		"POST /harbor/webhook":             s.notifications,
		"POST /v1/notify":                  s.notifyImage,
		"POST " + webhookPath:              s.notifications,
		"POST " + webhookPath + "/{token}": s.notifications,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := handle(w, r); err != nil {
				fail(w, err)
			}
		})
	}
	return s.limit(mux)
}

// limit returns a handler that passes requests on to h. It refuses requests without accepted
// credentials, and those beyond maxRequests at the same time.
func (s *server) limit(h http.Handler) http.Handler {
	slots := share.New(2*maxRequests, maxRequests)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		if !s.cfg.Auth.allows(r.Header) && !s.allowsWebhook(w, r) {
			w.Header().Set("WWW-Authenticate", `Basic realm="meshd preheat"`)
			writeError(w, http.StatusUnauthorized, whyUnauthorized(r))
			return
		}
		release, ok := slots.Try(sender(r))
		if !ok {
			w.Header().Set("Retry-After", "1")
			writeError(w, http.StatusServiceUnavailable, "too many requests at once")
			return
		}
		defer release()
		h.ServeHTTP(w, r)
	})
}

// sender returns the IP address that a request comes from.
func sender(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}

func healthy(w http.ResponseWriter, _ *http.Request) error {
	w.WriteHeader(http.StatusOK)
	return nil
}

// read returns the body of a request. It fails if the body is incomplete or longer than maxBody.
func read(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		var large *http.MaxBytesError
		if errors.As(err, &large) {
			return nil, fmt.Errorf("%w: body of more than %d bytes", preheat.ErrInvalid, maxBody)
		}
		return nil, fmt.Errorf("%w: incomplete body", preheat.ErrInvalid)
	}
	return data, nil
}

// decode reads a JSON body. It ignores unknown fields, because Harbor adds some from time to time.
func decode(w http.ResponseWriter, r *http.Request, v any) error {
	data, err := read(w, r)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: body: %w", preheat.ErrInvalid, err)
	}
	return nil
}

// create creates the job for an image that Harbor requests. headers are those for the registry.
func (s *server) create(url string, d digest.Digest, headers map[string]string, scope preheat.Scope, timeout time.Duration) (preheat.Job, error) {
	image, err := s.image(url, d)
	if err != nil {
		return preheat.Job{}, err
	}
	r := preheat.Request{Image: image, Scope: scope, Platforms: s.cfg.Platforms, Timeout: timeout}
	for name, value := range headers {
		if strings.EqualFold(name, "Authorization") {
			r.Authorization = value
		}
	}
	return s.jobs.Create(r)
}

// job returns the job that a request names. While its owner restarts, it counts as running: Harbor would
// treat any other answer as a failure.
func (s *server) job(r *http.Request) (preheat.Job, error) {
	id, err := preheat.ParseID(r.PathValue("id"))
	if err != nil {
		return preheat.Job{}, err
	}
	job, err := s.jobs.Get(r.Context(), id)
	if errors.Is(err, preheat.ErrAway) {
		now := time.Now()
		return preheat.Job{ID: id, State: preheat.Running, Created: now, Updated: now}, nil
	}
	return job, err
}

// image returns the image that a manifest's URL names: http(s)://HOST/v2/NAME/manifests/REFERENCE.
// d is its digest, "" if unknown.
func (s *server) image(text string, d digest.Digest) (preheat.Image, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || u.RawQuery != "" {
		return preheat.Image{}, fmt.Errorf("%w: url: want http(s)://HOST/v2/NAME/manifests/TAG", preheat.ErrInvalid)
	}
	path, inAPI := strings.CutPrefix(u.Path, "/v2/")
	i := strings.LastIndex(path, "/manifests/")
	if !inAPI || i < 0 {
		return preheat.Image{}, fmt.Errorf("%w: url: want http(s)://HOST/v2/NAME/manifests/TAG", preheat.ErrInvalid)
	}
	registry, ok := s.cfg.Registry(u.Host)
	if !ok {
		return preheat.Image{}, fmt.Errorf("%w: no configured registry has the address %.100q: add %.100s=%s://%.100s to the setting registry",
			preheat.ErrUnlisted, u.Host, u.Host, u.Scheme, u.Host)
	}
	name, reference := path[:i], path[i+len("/manifests/"):]
	sep := ":"
	if strings.Contains(reference, ":") {
		sep = "@"
	}
	image, err := preheat.ParseImage(registry+"/"+name+sep+reference, registry)
	if err != nil || image.Repository != name {
		return preheat.Image{}, fmt.Errorf("%w: url: invalid image", preheat.ErrInvalid)
	}
	if d != "" && image.Digest == "" {
		if err := d.Validate(); err != nil {
			return preheat.Image{}, fmt.Errorf("%w: digest %.100q", preheat.ErrInvalid, d)
		}
		image.Digest = d
	}
	return image, nil
}

func write(w http.ResponseWriter, status int, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(append(data, '\n')) //nolint:errcheck // the client has gone
	return nil
}

// statuses maps errors to HTTP statuses. The first match applies.
var statuses = []struct {
	err    error
	status int
}{
	{preheat.ErrInvalid, http.StatusBadRequest},
	{preheat.ErrUnlisted, http.StatusForbidden},
	{preheat.ErrNotFound, http.StatusNotFound},
	{preheat.ErrBusy, http.StatusServiceUnavailable},
	{preheat.ErrClosed, http.StatusServiceUnavailable},
}

// fail answers a request with its error.
func fail(w http.ResponseWriter, err error) {
	for _, row := range statuses {
		if errors.Is(err, row.err) {
			if row.status == http.StatusServiceUnavailable {
				w.Header().Set("Retry-After", "5")
			}
			writeError(w, row.status, err.Error())
			return
		}
	}
	log.Errorw("request failed", "err", err)
	writeError(w, http.StatusInternalServerError, "internal error: see the node's log")
}

func writeError(w http.ResponseWriter, status int, text string) {
	_ = write(w, status, map[string]string{"message": text})
}

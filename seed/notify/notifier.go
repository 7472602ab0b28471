package notify

import (
	"context"
	"errors"
	"fmt"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/seed/preheat"
)

var log = logging.Logger("meshd/notify")

// Recent jobs are remembered for memoryTime, at most memorySize of them.
const (
	memoryTime = 10 * time.Minute
	memorySize = 4096
)

// Jobs creates preheat jobs. *preheat.Manager implements it.
type Jobs interface {
	Create(r preheat.Request) (preheat.Job, error)
	Get(ctx context.Context, id preheat.ID) (preheat.Job, error)
}

// Config says which pushed images are preheated, and where.
type Config struct {
	// Rules are tried in order, and the first match applies. Images that no rule matches are
	// ignored. Without any rules, all images go to the seeds.
	Rules []Rule
	// Platforms applies if the rule names none. Empty means the node's own platform.
	Platforms []string
	// Registry returns the name of the configured registry at HOST[:PORT]. It must be safe for
	// concurrent use.
	Registry func(host string) (string, bool)
	// Configured reports whether the node's settings have a registry with this name. Notifications
	// start no jobs for other registries, even if setup has allowed them. Default nil: Jobs decides.
	Configured func(registry string) bool
}

// Notifier creates a preheat job for each pushed image.
type Notifier struct {
	cfg    Config
	jobs   Jobs
	recent *lru.Cache[string, recentJob]
}

// recentJob is the last job that was created for an image.
type recentJob struct {
	id preheat.ID
	at time.Time
}

// New returns a Notifier.
func New(cfg Config, jobs Jobs) *Notifier {
	return &Notifier{cfg: cfg, jobs: jobs, recent: lrucache.New[string, recentJob](memorySize)}
}

// Result counts what became of the events of one notification.
type Result struct {
	Preheats []preheat.ID `json:"preheats"` // the jobs, including earlier ones for the same push
	Ignored  int          `json:"ignored"`  // events that match no rule, or one with the scope none
	Refused  int          `json:"refused"`  // events with an unknown registry or an invalid name
}

// Notify creates jobs for events. If there are too many jobs, it stops with preheat.ErrBusy, and
// the sender may repeat the whole notification later. It skips refused events, and returns the
// reason of the last one.
func (n *Notifier) Notify(ctx context.Context, events []Event) (Result, error) {
	res := Result{Preheats: []preheat.ID{}}
	var last error
	for _, e := range events {
		image, err := n.image(e)
		if err == nil {
			err = n.create(ctx, image, &res)
		}
		if errors.Is(err, preheat.ErrBusy) || errors.Is(err, preheat.ErrClosed) {
			return res, err
		}
		if err != nil {
			res.Refused++
			last = err
			log.Infow("push notification refused", "origin", clip(e.Host), "ref", clip(e.Repository), "err", err)
		}
	}
	return res, last
}

// NotifyImage creates a job for one pushed image.
func (n *Notifier) NotifyImage(ctx context.Context, i preheat.Image) (Result, error) {
	res := Result{Preheats: []preheat.ID{}}
	if !i.Model && n.cfg.Configured != nil && !n.cfg.Configured(i.Registry) {
		return res, fmt.Errorf("%w: add %[2]s=https://%[2]s to the node's setting registry", preheat.ErrUnlisted, i.Registry)
	}
	return res, n.create(ctx, i, &res)
}

// clip escapes and shortens text from a notification for the log.
func clip(s string) string { return fmt.Sprintf("%.200q", s) }

// image returns the image that an event is about.
func (n *Notifier) image(e Event) (preheat.Image, error) {
	registry, ok := n.cfg.Registry(e.Host)
	if !ok {
		return preheat.Image{}, fmt.Errorf("%w: no configured registry has the address %.100q", preheat.ErrUnlisted, e.Host)
	}
	text := registry + "/" + e.Repository + ":" + e.Tag
	if e.Digest != "" {
		text += "@" + e.Digest.String()
	}
	i, err := preheat.ParseImage(text, registry)
	if err == nil && i.Repository != e.Repository {
		err = fmt.Errorf("%w: repository %.100q", preheat.ErrInvalid, e.Repository)
	}
	return i, err
}

// create creates a job for an image, unless there is a recent one.
func (n *Notifier) create(ctx context.Context, i preheat.Image, res *Result) error {
	r, ok := n.request(i)
	if !ok {
		res.Ignored++
		return nil
	}
	key := fmt.Sprintf("%s %s %v", i, r.Scope, r.Platforms)
	if id, ok := n.recentID(ctx, key, i); ok {
		res.Preheats = append(res.Preheats, id)
		return nil
	}
	job, err := n.jobs.Create(r)
	if err != nil {
		return err
	}
	n.recent.Add(key, recentJob{job.ID, time.Now()})
	res.Preheats = append(res.Preheats, job.ID)
	return nil
}

// request returns the preheat request that the rules give for an image. It returns false if the
// image is not to be preheated.
func (n *Notifier) request(i preheat.Image) (preheat.Request, bool) {
	r := preheat.Request{Image: i, Scope: preheat.ScopeSeeds, Platforms: n.cfg.Platforms}
	if len(n.cfg.Rules) == 0 {
		return r, true
	}
	for _, rule := range n.cfg.Rules {
		if !rule.Matches(i) {
			continue
		}
		r.Scope = rule.Scope
		if len(rule.Platforms) > 0 {
			r.Platforms = rule.Platforms
		}
		return r, rule.Scope != ScopeNone
	}
	return r, false
}

// recentID returns the job that was recently created for the same image. It returns false if there
// is none, if that job has failed, or if the notification had no digest, because the tag may name
// another image by now.
func (n *Notifier) recentID(ctx context.Context, key string, i preheat.Image) (preheat.ID, bool) {
	known, ok := n.recent.Get(key)
	if !ok || i.Digest == "" || time.Since(known.at) > memoryTime {
		return 0, false
	}
	job, err := n.jobs.Get(ctx, known.id)
	return known.id, err == nil && job.State != preheat.Failed && job.State != preheat.Cancelled
}

package keep

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/seed/preheat"
)

const (
	maxWishes  = 128
	maxEnded   = 256       // ended wishes that are remembered
	maxMessage = 1 << 20   // bytes of all of them as JSON
	maxVersion = 1<<53 - 1 // so that every JSON parser can represent it
)

// Wish says which hosts are to keep an image ready.
type Wish struct {
	Image     string        `json:"image"` // in full, as preheat.Image.String returns it
	Platforms []string      `json:"platforms,omitempty"`
	Scope     preheat.Scope `json:"scope,omitempty"`
	Unpack    bool          `json:"unpack,omitempty"`
	// Version is when the wish was made or ended, in ms since 1970, or higher (set.nextVersion).
	Version int64 `json:"version"`
	Ended   bool  `json:"ended,omitempty"`
	// TrustedOnly marks a wish for the seeds whose Image has the digest of a private manifest. Whoever
	// knows that digest can fetch the image. So most nodes never get the wish, and the horizon does
	// not apply to it.
	TrustedOnly bool `json:"trusted_only,omitempty"`
}

// key identifies the wishes that replace each other. An ended wish without a scope is for all
// scopes of its image.
type key struct {
	image string
	scope preheat.Scope
}

func (w Wish) key() key { return key{w.Image, w.Scope} }

// name tells a wish from all others, also from earlier ones for the same image.
func (w Wish) name() string { return fmt.Sprint(w.Image, " ", w.Version) }

// registry returns the registry of the image.
func (w Wish) registry() string {
	registry, _, _ := strings.Cut(w.Image, "/")
	return registry
}

// validate checks a wish that another node has sent, or that was read from disk.
func (w Wish) validate() error {
	r, err := w.request()
	if err == nil && (r.Image.String() != w.Image || w.Version <= 0 || w.Version > maxVersion || w.Scope == "" && !w.Ended) {
		err = preheat.ErrInvalid
	}
	return err
}

// request returns the wish in the form of a preheat.
func (w Wish) request() (preheat.Request, error) {
	image, err := preheat.ParseImage(w.Image, "docker.io")
	if err != nil {
		return preheat.Request{}, err
	}
	if w.Scope == preheat.ScopeSeed || w.Scope == preheat.ScopeHere {
		return preheat.Request{}, fmt.Errorf("%w: scope %s: want seeds, zone=NAME or all", preheat.ErrInvalid, w.Scope)
	}
	r := preheat.Request{Image: image, Platforms: w.Platforms, Scope: cmp.Or(w.Scope, preheat.ScopeAll), Unpack: w.Unpack}
	return r, r.Validate()
}

// replaces reports whether w takes precedence over o, which has the same key.
func (w Wish) replaces(o Wish) bool {
	if w.Version != o.Version {
		return w.Version > o.Version
	}
	if w.Ended != o.Ended {
		return w.Ended
	}
	a, _ := json.Marshal(w)
	b, _ := json.Marshal(o)
	return string(a) > string(b)
}

// isBehind reports whether a set that has this horizon and lacks the wish takes it for ended.
func (w Wish) isBehind(horizon int64) bool { return !w.Ended && !w.TrustedOnly && w.Version <= horizon }

// set has the newest wish for each image and scope. Nodes that have merged each other's sets, in
// whatever order, have equal ones.
type set struct {
	wishes map[key]Wish
	// horizon is the highest version of an ended wish that the set has dropped for lack of room. A
	// wish that the set lacks, and that is not newer than the horizon, counts as ended.
	horizon int64
}

func newSet() set { return set{wishes: make(map[key]Wish)} }

func (s set) clone() set { return set{maps.Clone(s.wishes), s.horizon} }

// merge adds the whole set of another node. It leaves out invalid wishes, and returns whether the
// set has changed.
func (s *set) merge(m message) bool {
	before := s.clone()
	theirs := make(map[key]bool)
	for _, w := range m.Wishes {
		theirs[w.key()] = true
		if _, known := before.wishes[w.key()]; known || !w.isBehind(s.horizon) {
			s.add(w)
		}
	}
	maps.DeleteFunc(s.wishes, func(k key, w Wish) bool { return !theirs[k] && w.isBehind(m.Horizon) })
	s.horizon = max(s.horizon, m.Horizon)
	s.trim()
	return !reflect.DeepEqual(before, *s)
}

// add adds a wish if it is valid, and newer than the one with its key.
func (s *set) add(w Wish) {
	if old, ok := s.wishes[w.key()]; (!ok || w.replaces(old)) && w.validate() == nil {
		s.wishes[w.key()] = w
	}
}

// trim drops the wishes that were ended together with all other wishes for their image. If there
// are still too many, it drops the oldest.
func (s *set) trim() {
	maps.DeleteFunc(s.wishes, func(k key, w Wish) bool {
		return k.scope != "" && w.Version <= s.wishes[key{image: k.image}].Version
	})
	wishes, ended := 0, 0
	for _, w := range slices.Backward(s.list()) {
		n, limit := &wishes, maxWishes
		if w.Ended {
			n, limit = &ended, maxEnded
		}
		if *n++; *n <= limit {
			continue
		}
		delete(s.wishes, w.key())
		if w.Ended {
			s.horizon = max(s.horizon, w.Version)
		}
	}
}

// nextVersion returns the version for a new wish. It is high enough to take precedence even if
// this node's clock is behind.
func (s set) nextVersion(image string) int64 {
	now := time.Now().UnixMilli()
	version := max(now, s.horizon+1)
	for _, w := range s.wishes {
		if w.Image == image || w.Ended && now <= s.horizon { // or the horizon would soon pass it
			version = max(version, w.Version+1)
		}
	}
	return version
}

// list returns all wishes, the oldest first.
func (s set) list() []Wish { return slices.SortedFunc(maps.Values(s.wishes), oldestFirst) }

// live returns the wishes that have not ended, the oldest first.
func (s set) live() []Wish { return slices.DeleteFunc(s.list(), func(w Wish) bool { return w.Ended }) }

func oldestFirst(a, b Wish) int {
	return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Image, b.Image), cmp.Compare(a.Scope, b.Scope))
}

// message is what nodes send each other, and the content of the file: a whole set.
type message struct {
	Wishes  []Wish `json:"wishes"`
	Horizon int64  `json:"horizon,omitempty"`
}

func (s set) message() message { return message{s.list(), s.horizon} }

// readMessage returns an empty message with every error.
func readMessage(r io.Reader) (message, error) {
	var m message
	if err := json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(&m); err != nil {
		return message{}, err
	}
	if m.Horizon >= maxVersion {
		return message{}, fmt.Errorf("%w: horizon %d", preheat.ErrInvalid, m.Horizon)
	}
	return m, nil
}

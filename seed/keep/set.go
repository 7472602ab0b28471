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
	// Version is when the wish was made or ended, in ms since 1970, or one more than the version that
	// it replaces.
	Version int64 `json:"version"`
	Ended   bool  `json:"ended,omitempty"`
}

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
	if err == nil && (r.Image.String() != w.Image || w.Version <= 0 || w.Version > maxVersion) {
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
	if image.Registry == preheat.HubRegistry {
		return r, fmt.Errorf("%w: hosts keep images, not models", preheat.ErrInvalid)
	}
	return r, r.Validate()
}

// replaces reports whether w counts, and not o, which is for the same image.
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

// set has the newest wish for each image. Nodes that have merged the same wishes, in whatever order,
// have equal sets.
type set map[string]Wish

// merge adds the wishes that are newer than those in the set. It leaves out invalid ones, and returns
// whether the set has changed.
func (s set) merge(list []Wish) bool {
	var before set
	for _, w := range list {
		if old, ok := s[w.Image]; (!ok || w.replaces(old)) && w.validate() == nil {
			if before == nil {
				before = maps.Clone(s)
			}
			s[w.Image] = w
		}
	}
	if before == nil {
		return false
	}
	wishes, ended := 0, 0
	for _, w := range slices.Backward(s.list()) {
		n, limit := &wishes, maxWishes
		if w.Ended {
			n, limit = &ended, maxEnded
		}
		if *n++; *n > limit {
			delete(s, w.Image)
		}
	}
	return !reflect.DeepEqual(before, s)
}

// list returns all wishes, the oldest first.
func (s set) list() []Wish {
	return slices.SortedFunc(maps.Values(s), func(a, b Wish) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Image, b.Image))
	})
}

// message is what nodes send each other, and the content of the file.
type message struct {
	Wishes []Wish `json:"wishes"`
}

func readMessage(r io.Reader) ([]Wish, error) {
	var m message
	err := json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(&m)
	return m.Wishes, err
}

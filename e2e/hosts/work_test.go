//go:build linux

package hosts

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ending is how a command has ended, as far as its user cares.
type ending string

const (
	rightImage  ending = "the right image"
	wrongImage  ending = "another image"
	notFound    ending = "not found"
	denied      ending = "access denied"
	unsupported ending = "unsupported"
	otherError  ending = "another error"
)

// result is the outcome of one command.
type result struct {
	what   string
	ending ending
	output string
}

var (
	// podman lists the errors of its mirrors in brackets, before that of the registry.
	mirrorErrors = regexp.MustCompile(`(?s)\(Mirrors also failed: .*\]\)`)
	saysDenied   = regexp.MustCompile(`(?i)denied|unauthorized|insufficient_scope|authentication required`)
	saysNotFound = regexp.MustCompile(`(?i)not found|manifest unknown`)
)

// classify returns the ending of a command. One that succeeds has to print one of the digests.
func classify(out string, err error, digests ...string) ending {
	printed := func(digest string) bool { return strings.Contains(out, digest) }
	switch message := mirrorErrors.ReplaceAllString(out, ""); {
	case err == nil && slices.ContainsFunc(digests, printed):
		return rightImage
	case err == nil:
		return wrongImage
	case errors.Is(err, errors.ErrUnsupported):
		return unsupported
	case saysDenied.MatchString(message):
		return denied
	case saysNotFound.MatchString(message):
		return notFound
	}
	return otherError
}

// work is the record of one round of the user's commands.
type work struct {
	results []result
	shared  []shared
}

// shared is an image that both machines have got.
type shared struct {
	image
	what   string
	copies float64
}

// isBase reports whether the first machine got the image by a build.
func (s shared) isBase() bool { return strings.HasPrefix(s.what, "build") }

// doWork runs all commands on a, with new images. b pulls each image that a has got.
func (s *site) doWork(a, b *machine) work {
	var w work
	h := s.host
	open := s.registry.newImage(h.registry, public)
	closed := s.registry.newImage(h.registry, private)
	images := []image{open, closed}
	if h.registry != hub {
		images = append(images, s.registry.newImage(hub, public))
	}
	for _, img := range images {
		what := fmt.Sprintf("pull of a %s image of %s", img.project, img.registry)
		if w.pull(what, a, img) == rightImage {
			w.share(what, b, img)
		}
	}
	for _, img := range []image{open, closed} {
		out, err := a.runtime.pull(img.name() + ":missing")
		w.record(fmt.Sprintf("pull of a missing %s tag", img.project), out, err)
	}

	base := s.registry.newImage(h.registry, public)
	if h.login {
		base = s.registry.newImage(h.registry, private)
	}
	what := fmt.Sprintf("build on a %s image", base.project)
	built := base.name() + ":built"
	out, err := a.runtime.build(base.ref(), built)
	if w.record(what, out, err, base.DiffIDs[0].Hex) == rightImage {
		w.share(what, b, base)
		w.push(a, built, base)
	} else {
		w.push(a, open.ref(), open)
	}
	return w
}

func (w *work) record(what, out string, err error, digests ...string) ending {
	e := classify(out, err, digests...)
	w.results = append(w.results, result{what, e, out})
	return e
}

func (w *work) pull(what string, m *machine, img image) ending {
	out, err := m.runtime.pull(img.ref())
	return w.record(what, out, err, img.Digest.Hex, img.Manifest.Config.Digest.Hex)
}

// share lets the second machine pull an image, and records what both have cost.
func (w *work) share(what string, m *machine, img image) {
	w.pull("second host's pull after the "+what, m, img)
	w.shared = append(w.shared, shared{img, what, m.registry.copies(img)})
}

// push pushes a local image to a new repository, which must then have the layer of base.
func (w *work) push(m *machine, local string, base image) {
	ref := base.name() + "-pushed:v1"
	out, err := m.runtime.push(local, ref)
	if err == nil {
		out, err = m.registry.config(ref)
	}
	w.record("push", out, err, base.DiffIDs[0].Hex)
}

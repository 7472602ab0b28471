package setup

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// registriesOverride has copies of the user's entries. The clients read drop-ins in the order of
// their names, and the last entry for a registry counts.
const registriesOverride = "zz-meshd.conf"

// overridden is what the copies add to the mesh.
type overridden struct {
	prefixes []string
	sources  []string // the locations that meshd reads
	insecure []string // the registries among them without a valid certificate
}

// overridePart returns the part for --override, which has copies of the user's entries. Each copy
// has meshd before every source of the original, so that pulls ask the same sources in the same
// order. overridePart renews the copies of earlier setups, and drops a copy if its original can no
// longer be overridden.
func overridePart(h host, users configuredRegistries, names []string) (part, overridden) {
	var (
		o       overridden
		lines   []string
		invalid error
	)
	for _, name := range sortedSet(names, slices.Collect(maps.Keys(h.ownEntries(registriesOverride)))) {
		e := users.entry(name)
		sources, err := e.sourcesOf(h, name)
		if err != nil {
			if slices.Contains(names, name) {
				invalid = errors.Join(invalid, fmt.Errorf("--override %s: %w", name, err))
			}
			continue
		}
		o.prefixes = append(o.prefixes, name)
		last := len(sources) - 1
		lines = append(lines, "[[registry]]", fmt.Sprintf("prefix = %q", name))
		lines = append(lines, sources[last].lines()...)
		for i, s := range sources {
			path, _ := mirrorPath(s.Location) // sourcesOf checks it
			through := registrySource{Location: h.addr + "/" + path, Insecure: true, PullFromMirror: s.PullFromMirror}
			lines = slices.Concat(lines, []string{"[[registry.mirror]]"}, through.lines())
			if i < last {
				lines = slices.Concat(lines, []string{"[[registry.mirror]]"}, s.lines())
			}
			o.sources = append(o.sources, s.Location)
			if s.Insecure {
				o.insecure = sortedSet(o.insecure, registriesOf([]string{s.Location}))
			}
		}
	}
	file := h.ownRegistriesFile(registriesOverride)
	return part{path: file, noBackup: true, remove: removeBlock, add: func(old []byte) ([]byte, error) {
		text, err := addRegistries(file, old, lines)
		return text, cmp.Or(invalid, err)
	}}, o
}

// sourcesOf returns where the clients look for the images below a name: at the mirrors, and last at
// the registry. It fails if meshd must not come before these.
func (e registryEntry) sourcesOf(h host, name string) ([]registrySource, error) {
	signed, _ := separatelySigned(h) // the part for the other registries reports the error
	isSigned, _ := signed.of(name)
	sources := append(slices.Clone(e.Mirror), e.registrySource)
	switch {
	case e.file == "":
		return nil, errors.New("no file configures it: use --registry")
	case e.Blocked:
		return nil, fmt.Errorf("%s blocks it", e.file)
	case isSigned || len(signed.below(name)) > 0:
		return nil, errors.New("policy.json wants signatures that a mirror would hide")
	case slices.ContainsFunc(sources, h.isMirrorOfNode):
		return nil, fmt.Errorf("%s names meshd already", e.file)
	case len(e.Mirror) == 0 && cmp.Or(e.Location, e.Prefix) == e.Prefix:
		sources[0].Location = name
	case e.Prefix != name:
		return nil, fmt.Errorf("%s configures it as a part of %s", e.file, e.Prefix)
	}
	for i := range sources {
		s := &sources[i]
		s.Location = strings.TrimRight(cmp.Or(s.Location, name), "/")
		if e.MirrorByDigestOnly && i < len(e.Mirror) {
			s.PullFromMirror = "digest-only"
		}
		if _, err := mirrorPath(s.Location); err != nil {
			return nil, fmt.Errorf("a mirror's path cannot have the name %q", s.Location)
		}
	}
	return sources, nil
}

func (s registrySource) lines() []string {
	lines := []string{fmt.Sprintf("location = %q", s.Location)}
	if s.Insecure {
		lines = append(lines, "insecure = true")
	}
	if s.PullFromMirror != "" {
		lines = append(lines, fmt.Sprintf("pull-from-mirror = %q", s.PullFromMirror))
	}
	return lines
}

package notify

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/meshd-project/meshd/seed/preheat"
)

// ScopeNone in a rule means that matching images are not preheated.
const ScopeNone preheat.Scope = "none"

// maxRule is the maximum length of a rule in bytes.
const maxRule = 1024

// Rule says where pushed images are preheated. Its text is PATTERN=SCOPE[,platform=OS/ARCH]...
// PATTERN is [HOST/]NAME[:TAG], in which * matches any text, slashes included. A pattern without a
// host or tag matches every host or tag. SCOPE is a [preheat.Scope] or none.
type Rule struct {
	Pattern   string
	Scope     preheat.Scope
	Platforms []string // empty: those of the configuration

	regexp *regexp.Regexp // matches HOST/NAME:TAG or NAME:TAG
}

// ParseRule reads the text of a rule.
func ParseRule(s string) (Rule, error) {
	pattern, rest, ok := strings.Cut(s, "=")
	if !ok || pattern == "" || len(s) > maxRule {
		return Rule{}, fmt.Errorf("%.80q: want PATTERN=SCOPE[,platform=OS/ARCH]", s)
	}
	parts := strings.Split(rest, ",")
	r := Rule{Pattern: pattern, Scope: preheat.Scope(parts[0])}
	if err := r.Scope.Validate(); err != nil && r.Scope != ScopeNone {
		return Rule{}, fmt.Errorf("%w, or none", err)
	}
	for _, p := range parts[1:] {
		platform, ok := strings.CutPrefix(p, "platform=")
		if !ok {
			return Rule{}, fmt.Errorf("%.80q: unknown option %.40q: want platform=OS/ARCH", s, p)
		}
		r.Platforms = append(r.Platforms, platform)
	}
	if err := preheat.CheckPlatforms(r.Platforms); err != nil {
		return Rule{}, err
	}
	var err error
	r.regexp, err = compile(pattern)
	return r, err
}

// compile returns the regular expression for a pattern.
func compile(pattern string) (*regexp.Regexp, error) {
	if strings.LastIndexByte(pattern, ':') <= strings.LastIndexByte(pattern, '/') {
		pattern += ":*"
	}
	return regexp.Compile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
}

// Matches reports whether the rule applies to an image.
func (r Rule) Matches(i preheat.Image) bool {
	name := i.Repository + ":" + i.Tag
	return r.regexp != nil && (r.regexp.MatchString(i.Registry+"/"+name) || r.regexp.MatchString(name))
}

// String returns the text of the rule.
func (r Rule) String() string {
	s := r.Pattern + "=" + string(r.Scope)
	for _, p := range r.Platforms {
		s += ",platform=" + p
	}
	return s
}

// UnmarshalText implements encoding.TextUnmarshaler by ParseRule.
func (r *Rule) UnmarshalText(text []byte) (err error) {
	*r, err = ParseRule(string(text))
	return err
}

// MarshalText is the inverse of UnmarshalText.
func (r Rule) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

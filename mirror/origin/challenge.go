package origin

import (
	"regexp"
	"strings"
)

// Parts of a WWW-Authenticate header, which may hold several challenges (RFC 9110, 11.6.1). Values
// that the RFC wants quoted, like URLs, are accepted without quotes.
var (
	// challengeParam is a parameter, with the scheme in front if it is the first one of a challenge.
	challengeParam = regexp.MustCompile(`(?:([\w-]+)[ \t]+)?([\w-]+)[ \t]*=[ \t]*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]*))`)
	basicScheme    = regexp.MustCompile(`(?i)(?:^|,)\s*basic(?:\s|,|$)`)
	quotedString   = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	escapedByte    = regexp.MustCompile(`\\(.)`)
)

// bearerChallenge returns the parameters of the first challenge for a bearer token that has a realm.
func bearerChallenge(headers []string) (params map[string]string, ok bool) {
	for _, h := range headers {
		scheme := ""
		for _, m := range challengeParam.FindAllStringSubmatch(h, -1) {
			if m[1] != "" {
				if params["realm"] != "" {
					return params, true
				}
				scheme, params = strings.ToLower(m[1]), make(map[string]string)
			}
			name := strings.ToLower(m[2])
			if _, twice := params[name]; scheme == "bearer" && !twice {
				params[name] = escapedByte.ReplaceAllString(m[3], "$1") + m[4]
			}
		}
		if params["realm"] != "" {
			return params, true
		}
	}
	return nil, false
}

// asksForLogin reports whether one of the challenges asks for a user and password (RFC 7617).
func asksForLogin(headers []string) bool {
	for _, h := range headers {
		if basicScheme.MatchString(quotedString.ReplaceAllString(h, "")) {
			return true
		}
	}
	return false
}

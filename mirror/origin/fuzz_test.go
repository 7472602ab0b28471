package origin

import (
	"net/url"
	"strings"
	"testing"

	"golang.org/x/net/http/httpguts"
)

func FuzzReadToken(f *testing.F) {
	for _, s := range []string{
		`{"token":"abc","expires_in":300}`, `{"access_token":"abc","expires_in":1e99}`, `{"token":"a b"}`, `{"token":"a\nb"}`, `{"token":""}`, `{"token":1}`, `{}`, `[`,
		`{"token":"abc","expires_in":-1}`, `{"token":"é"}`,
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		token, ttl, err := readToken(strings.NewReader(s))
		if err != nil {
			if len(s) > 40 && strings.Contains(err.Error(), s) {
				t.Fatalf("the error quotes the answer: %v", err)
			}
			return
		}
		if token == "" || !httpguts.ValidHeaderFieldValue("Bearer "+token) || strings.ContainsAny(token, " \t") || ttl < minTokenTTL || ttl > maxTokenTTL {
			t.Fatalf("%q gives %q for %v", s, token, ttl)
		}
	})
}

func FuzzParseCodes(f *testing.F) {
	for _, s := range []string{
		`{"errors":[{"code":"DENIED","message":"no"}]}`, `{"errors":[{},null,{"detail":[1]}]}`, `{"errors":{}}`, `{"errors":[` + strings.Repeat(`{},`, 40) + `{}]}`, `[]`,
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if codes := parseCodes([]byte(s)); len(codes) > maxErrorCodes {
			t.Fatalf("%d codes", len(codes))
		}
	})
}

// A URL made from a host that CheckHost accepts has exactly that host.
func FuzzCheckHost(f *testing.F) {
	for _, s := range []string{"docker.io", "H.example:5000", "[::1]:5000", "[::1", "a:", "a:0", "a:65536", "a@b", "a/b", "a?b", "a#b", "a%2fb", "a\\b", " a", "localhost", "192.0.2.1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if CheckHost(s) != nil {
			return
		}
		u, err := url.Parse("https://" + s + "/v2/")
		if err != nil || u.Host != s || u.User != nil || u.Path != "/v2/" || u.RawQuery != "" {
			t.Fatalf("%q in a URL: %+v, %v", s, u, err)
		}
	})
}

// A redirect leads to https only, or to http if the registry allows that. Its URL never contains
// credentials, and the client's credentials go to no other host.
func FuzzRedirect(f *testing.F) {
	for _, s := range []string{
		"/v2/x", "https://cdn.example/x?sig=1", "http://cdn.example/", "//cdn.example/x", "file:///etc/passwd", "https://u:p@cdn.example/", "https://:1/", "", "%zz", "HTTPS://R.EXAMPLE/v2/",
		"https://r.example:443/", "https://r.example:444/", "?a", "#b", "../../x", "https:x", "javascript:1",
	} {
		f.Add(s, false)
		f.Add(s, true)
	}
	f.Fuzz(func(t *testing.T, location string, plain bool) {
		base := &url.URL{Scheme: "https", Host: "r.example"}
		q := &query{ep: &endpoint{base: base, allowHTTP: plain}, url: base}
		next, err := q.nextHop(hop{url: base.JoinPath("v2/x"), cred: credential{header: "Bearer secret"}}, addressKinds(0), location)
		if err != nil {
			return
		}
		u := next.url
		if u.Scheme != "https" && (u.Scheme != "http" || !plain) || u.User != nil || u.Hostname() == "" || u.Fragment != "" {
			t.Fatalf("%q leads to %v", location, u)
		}
		if at := strings.ToLower(u.Host); next.cred.header != "" && at != "r.example" && at != "r.example:443" {
			t.Fatalf("%q takes credentials to %v", location, u)
		}
	})
}

package origin

import "testing"

func TestChallenges(t *testing.T) {
	for _, tt := range []struct {
		name    string
		headers []string
		realm   string
		service string
		login   bool
	}{
		{name: "none"},
		{name: "docker hub", headers: []string{`Bearer realm="https://auth.docker.io/token",service="registry.docker.io",scope="repository:library/alpine:pull,push"`}, realm: "https://auth.docker.io/token", service: "registry.docker.io"},
		{name: "basic", headers: []string{`Basic realm="x y"`}, login: true},
		{name: "basic alone", headers: []string{`basic`}, login: true},
		{name: "second header", headers: []string{`Basic realm="x"`, `Bearer realm="y"`}, realm: "y", login: true},
		{name: "second in header", headers: []string{`Basic realm="a", Bearer realm="b",service="c"`}, realm: "b", service: "c", login: true},
		{name: "first in header", headers: []string{`Bearer realm="b",service="c", Basic realm="a"`}, realm: "b", service: "c", login: true},
		{name: "token in place of parameters", headers: []string{`Negotiate YWJj==, Bearer realm="x"`}, realm: "x"},
		{name: "commas and blanks", headers: []string{` ,, Bearer  realm = "b" , , service = c ,`}, realm: "b", service: "c"},
		{name: "quoted scheme", headers: []string{`Bearer realm="a, Basic x"`}, realm: "a, Basic x"},
		{name: "escapes", headers: []string{`Bearer realm="a\"b\\c"`}, realm: `a"b\c`},
		{name: "upper case", headers: []string{`BEARER REALM="A"`}, realm: "A"},
		{name: "repeated parameter", headers: []string{`Bearer realm="a",realm="b"`}, realm: "a"},
		{name: "URL without quotes", headers: []string{`Bearer realm=https://a.test/token,service=s`}, realm: "https://a.test/token", service: "s"},
		{name: "open quote", headers: []string{`Bearer realm="a`}},
		{name: "no realm", headers: []string{`Bearer service="y"`}},
		{name: "Azure storage", headers: []string{`Bearer authorization_uri=https://login.test/x resource_id=https://storage.test`}},
	} {
		params, ok := bearerChallenge(tt.headers)
		if ok != (tt.realm != "") || params["realm"] != tt.realm || params["service"] != tt.service {
			t.Errorf("%s: got %v %v, want realm %q", tt.name, params, ok, tt.realm)
		}
		if login := asksForLogin(tt.headers); login != tt.login {
			t.Errorf("%s: asks for a login: %t", tt.name, login)
		}
	}
}

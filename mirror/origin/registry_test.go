package origin

import (
	"reflect"
	"testing"
)

func TestParseRegistry(t *testing.T) {
	for _, row := range []struct {
		text string
		want Registry
		ok   bool
	}{
		{"docker.io=https://m.example", Registry{Host: "docker.io", URL: "https://m.example"}, true},
		{"h:5000=http://127.0.0.1:5000", Registry{Host: "h:5000", URL: "http://127.0.0.1:5000"}, true},
		{"h=https://h,ca=/etc/ca.pem,insecure", Registry{Host: "h", URL: "https://h", CA: "/etc/ca.pem", Insecure: true}, true},
		{"h=https://h,url=https://i,url=https://j,mirror=http://m,ca=a,cert=c,key=k,credentials=docker,insecure", Registry{
			Host: "h", URL: "https://h", URLs: []string{"https://i", "https://j"}, Mirrors: []string{"http://m"},
			CA: "a", Cert: "c", Key: "k", Credentials: "docker", Insecure: true,
		}, true},
		{"docker.io=https://harbor.example/v2/hub,mirror=http://m/a/b,proxy=http://me:pw@p:3128,http-storage", Registry{
			Host: "docker.io", URL: "https://harbor.example/v2/hub", Mirrors: []string{"http://m/a/b"}, Proxy: "http://me:pw@p:3128", HTTPStorage: true,
		}, true},
		{"h=https://h,proxy=ftp://p", Registry{}, false},
		{"h=https://h,proxy=http://a,proxy=http://b", Registry{}, false},
		{"h=https://h/a/../b", Registry{}, false},
		{"h=https://h,cert=c", Registry{}, false},
		{"h=https://h,key=k", Registry{}, false},
		{"h=https://h,ca=a,ca=b", Registry{}, false},
		{"h=https://h,mirror=m", Registry{}, false},
		{"h=https://h,url=https://u:secret@i", Registry{}, false},
		{"h", Registry{}, false},
		{"=https://h", Registry{}, false},
		{"h=h", Registry{}, false},
		{"h=ftp://h", Registry{}, false},
		{"h=https://h?x=1", Registry{}, false},
		{"h=https://h,ca=", Registry{}, false},
		{"h=https://h,verify", Registry{}, false},
		{"a/b=https://h", Registry{}, false},
	} {
		got, err := ParseRegistry(row.text)
		if (err == nil) != row.ok || row.ok && !reflect.DeepEqual(got, row.want) {
			t.Errorf("%q: %+v, %v", row.text, got, err)
		}
		if row.ok && got.String() != row.text {
			t.Errorf("%q prints as %q", row.text, got)
		}
	}
}

// FuzzParseRegistry checks that the text of an accepted registry parses to the same registry.
func FuzzParseRegistry(f *testing.F) {
	for _, s := range []string{
		"h=https://h", "h=https://h,url=http://i,mirror=http://m,ca=a,cert=c,key=k,credentials=docker,insecure",
		"h=https://u:secret@h", "h=https://h,insecure,insecure", "h=https://h/v2/x,proxy=p:1,http-storage", "h=,", "=", "h=https://h,ca", "h=https://h,url=https://u:secret@i",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		r, err := ParseRegistry(s)
		if err != nil {
			return
		}
		again, err := ParseRegistry(r.String())
		if err != nil || !reflect.DeepEqual(again, r) {
			t.Fatalf("%q parses to %+v, and its text to %+v, %v", s, r, again, err)
		}
	})
}

package origin

import (
	"net/http"
	"testing"
	"testing/synctest"
)

// A registry answers at /v2/ with a challenge, or with success. A sign-in page is no registry.
func TestAnswers(t *testing.T) {
	for _, tt := range []struct {
		name        string
		status      int // 0: no answer
		contentType string
		challenge   string
		want        bool
	}{
		{"open registry", 200, "application/json", "", true},
		{"registry with logins", 401, "application/json", `Bearer realm="https://h.example/token"`, true},
		{"challenge with a page", 401, "text/html", `Basic realm="x"`, true},
		{"sign-in page", 200, "text/html; charset=utf-8", "", false},
		{"redirect to a sign-in page", 302, "", "", false},
		{"firewall", 403, "text/html", "", false},
		{"silence", 0, "", "", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				f.serve("https://h.example", "192.0.2.1", func(w http.ResponseWriter, r *http.Request) {
					if tt.status == 0 {
						hang(w, r)
					}
					if r.URL.Path != "/hub/v2/" {
						t.Errorf("asked for %s", r.URL.Path)
					}
					if tt.challenge != "" {
						w.Header().Set("Www-Authenticate", tt.challenge)
					}
					w.Header().Set("Content-Type", tt.contentType)
					w.WriteHeader(tt.status)
				})
				c := f.client(Config{Registries: []Registry{{Host: "h.example", URL: "https://h.example/hub", Insecure: true}}})
				if got := c.Answers(t.Context(), "h.example"); got != tt.want {
					t.Errorf("got %t", got)
				}
			})
		})
	}
}

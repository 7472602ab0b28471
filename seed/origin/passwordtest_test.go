package origin

import (
	"fmt"
	"net/http"
	"testing"
)

func TestAcceptsLogin(t *testing.T) {
	for name, challenge := range map[string]string{"open": "", "basic": `Basic realm="r"`, "tokens": `Bearer realm="http://reg.test/token"`} {
		f := newMemNetwork(t)
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Authorization"); challenge == "" || got == basicAuth || got == "Bearer good" {
				fmt.Fprint(w, `{"token":"good"}`)
				return
			}
			w.Header().Set("Www-Authenticate", challenge)
			w.WriteHeader(http.StatusUnauthorized)
		})
		c := f.client(plain())
		for login, want := range map[string]bool{basicAuth: challenge != "", "Basic YTpi": false} {
			if got := c.AcceptsLogin(t.Context(), "reg.test", login); got != want {
				t.Errorf("%s, %s: got %t", name, login, got)
			}
		}
	}
}

package harbor

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
)

// The 401 is the same whether or not the half of the login that Harbor sends is right.
func TestHalfALoginIsAdvisedAgainstBasic(t *testing.T) {
	knowsLogin := handler(t, &jobs{}, "basic harbor:Harbor12345\n")
	knowsOther := handler(t, &jobs{}, "bearer 0123456789\n")
	for _, row := range []struct {
		name, login string
		advised     bool
	}{
		{"only the user, as Harbor 2.15.2 sends it", "username:harbor", true},
		{"only the password, as Harbor 2.15.2 sends it", "password:Harbor12345", true},
		{"a wrong password", "harbor:Harbor54321", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			auth := "Basic " + base64.StdEncoding.EncodeToString([]byte(row.login))
			w := call(knowsLogin, "GET", "/healthy", "", "Authorization", auth)
			body := w.Body.String()
			if w.Code != http.StatusUnauthorized || strings.Contains(body, "OAUTH or CUSTOM") != row.advised {
				t.Errorf("got %d %s", w.Code, body)
			}
			other := call(knowsOther, "GET", "/healthy", "", "Authorization", auth).Body.String()
			if body != other || strings.Contains(body, "12345") {
				t.Errorf("the 401 depends on the secret: %s and %s", body, other)
			}
		})
	}
}

package harbor

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

// A webhook passes only with a token in its URL or a signature of its body.
func TestWebhookCredentials(t *testing.T) {
	const (
		body = `{"events":[{"action":"push","target":{"mediaType":"application/vnd.oci.image.manifest.v1+json","repository":"a/b","tag":"1"},"request":{"host":"harbor.example:8443"}}]}`
		auth = "bearer 0123456789\nurl token-in-url\nhmac key-of-sender\n"
	)
	sign := func(algorithm func() hash.Hash, key, text string) string {
		mac := hmac.New(algorithm, []byte(key))
		mac.Write([]byte(text))
		return hex.EncodeToString(mac.Sum(nil))
	}
	for _, row := range []struct {
		name, path, header, value string
		want                      int
	}{
		{"token in the URL", "/v1/webhook/token-in-url", "", "", http.StatusOK},
		{"wrong token", "/v1/webhook/token-in-ur", "", "", http.StatusUnauthorized},
		{"key as the token", "/v1/webhook/key-of-sender", "", "", http.StatusUnauthorized},
		{"token for another address", "/v1/notify/token-in-url", "", "", http.StatusUnauthorized},
		{"GitHub", "/v1/webhook", "X-Hub-Signature-256", "sha256=" + sign(sha256.New, "key-of-sender", body), http.StatusOK},
		{"Artifactory", "/v1/webhook", "X-JFrog-Event-Auth", sign(sha256.New, "key-of-sender", body), http.StatusOK},
		{"Nexus", "/v1/webhook?registry=harbor.example:8443", "X-Nexus-Webhook-Signature", sign(sha1.New, "key-of-sender", body), http.StatusOK},
		{"signature of another body", "/v1/webhook", "X-Hub-Signature-256", "sha256=" + sign(sha256.New, "key-of-sender", "{}"), http.StatusUnauthorized},
		{"signature with another key", "/v1/webhook", "X-Hub-Signature-256", "sha256=" + sign(sha256.New, "", body), http.StatusUnauthorized},
		{"signature for another address", "/registry/notifications", "X-Hub-Signature-256", "sha256=" + sign(sha256.New, "key-of-sender", body), http.StatusUnauthorized},
		{"no credentials", "/v1/webhook", "", "", http.StatusUnauthorized},
		{"bearer", "/v1/webhook", "Authorization", "Bearer 0123456789", http.StatusOK},
	} {
		j := &jobs{}
		w := call(handler(t, j, auth), "POST", row.path, body, row.header, row.value)
		if w.Code != row.want || len(j.created) == 1 != (row.want == http.StatusOK) {
			t.Errorf("%s: %d %s, %d jobs", row.name, w.Code, w.Body, len(j.created))
		}
	}
}

// A sender whose bodies hang leaves room for others, whether it has a login or signs its bodies.
func TestHangingSenderLeavesRoomForOthers(t *testing.T) {
	const body = `{"events":[]}`
	mac := hmac.New(sha256.New, []byte("key-of-sender"))
	mac.Write([]byte(body))
	for header, value := range map[string]string{
		"Authorization": "Bearer 0123456789", "X-Hub-Signature-256": "sha256=" + hex.EncodeToString(mac.Sum(nil)),
	} {
		t.Run(header, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := handler(t, &jobs{}, "bearer 0123456789\nhmac key-of-sender\n")
				post := func(from string, body io.Reader) int {
					w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, webhookPath, body)
					r.RemoteAddr = from
					r.Header.Set(header, value)
					h.ServeHTTP(w, r)
					return w.Code
				}
				want := post("192.0.2.2:1", strings.NewReader(body))
				hanging, end := io.Pipe()
				defer end.Close()
				for range 2 * maxRequests {
					go post("192.0.2.1:1", hanging)
				}
				synctest.Wait()
				if got := post("192.0.2.2:1", strings.NewReader(body)); got != want || got == http.StatusUnauthorized {
					t.Errorf("status %d, before %d", got, want)
				}
			})
		})
	}
}

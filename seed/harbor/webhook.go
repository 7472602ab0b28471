package harbor

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // Nexus signs with it
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"strings"
)

// webhookPath is the address for webhooks of all registries. A token may follow it.
const webhookPath = "/v1/webhook"

// allowsWebhook reports whether a request is a webhook with an accepted token in its URL, or with a
// signature of its body. To check a signature, it reads the body and leaves a copy for the handler.
func (s *server) allowsWebhook(w http.ResponseWriter, r *http.Request) bool {
	rest, ok := strings.CutPrefix(r.URL.Path, webhookPath)
	if !ok {
		return false
	}
	if token, ok := strings.CutPrefix(rest, "/"); ok {
		return s.cfg.Auth.allowsToken(token)
	}
	signature, algorithm := bodySignature(r.Header)
	if len(s.cfg.Auth.keys) == 0 || signature == nil {
		return false
	}
	release, err := s.unproven.Wait(r.Context(), sender(r))
	if err != nil {
		return false
	}
	defer release()
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	r.Body = io.NopCloser(bytes.NewReader(data))
	return err == nil && s.cfg.Auth.allowsSignature(data, signature, algorithm)
}

// allowsSignature reports whether signature is the HMAC of data under an accepted key.
func (a Auth) allowsSignature(data, signature []byte, algorithm func() hash.Hash) bool {
	ok := false
	for _, key := range a.keys {
		mac := hmac.New(algorithm, key)
		mac.Write(data)
		ok = hmac.Equal(mac.Sum(nil), signature) || ok
	}
	return ok
}

// allowsToken reports whether a token from a URL is accepted. It compares in constant time.
func (a Auth) allowsToken(token string) bool {
	sum := sha256.Sum256([]byte(token))
	ok := false
	for _, t := range a.tokens {
		ok = subtle.ConstantTimeCompare(sum[:], t[:]) == 1 || ok
	}
	return ok
}

// bodySignature returns the HMAC of the body that a registry sends in a header, and its hash
// function. It returns nil if there is none.
func bodySignature(h http.Header) ([]byte, func() hash.Hash) {
	for _, kind := range []struct {
		header, prefix string
		algorithm      func() hash.Hash
	}{
		{"X-Hub-Signature-256", "sha256=", sha256.New}, // GitHub
		{"X-JFrog-Event-Auth", "", sha256.New},         // Artifactory, if it uses the secret for signing
		{"X-Nexus-Webhook-Signature", "", sha1.New},    // Nexus
	} {
		text := strings.TrimPrefix(h.Get(kind.header), kind.prefix)
		if sum, err := hex.DecodeString(text); err == nil && len(sum) == kind.algorithm().Size() {
			return sum, kind.algorithm
		}
	}
	return nil, nil
}

package file

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestDigestInHeaders(t *testing.T) {
	sum, empty := sha256.Sum256([]byte("x")), sha256.Sum256(nil)
	fill := strings.NewReplacer("HEX", hex.EncodeToString(sum[:]), "B64", base64.StdEncoding.EncodeToString(sum[:]),
		"EMPTY", base64.StdEncoding.EncodeToString(empty[:]))
	for _, row := range []struct {
		name    string
		status  int
		headers string
		counts  bool
	}{
		{"RFC 9530", 200, "Repr-Digest sha-512=:AA==:,sha-256=:B64:;a=1", true},
		{"RFC 9530 in a range of a packed file", 206, "Repr-Digest sha-256=:B64: Content-Encoding gzip", true},
		{"RFC 9530 about the body of a redirect", 302, "Repr-Digest sha-256=:B64:", false},
		{"RFC 3230", 200, "Digest MD5=AA==,SHA-256=B64", true},
		{"another algorithm", 200, "Digest sha3-256=B64", false},
		{"the whole body", 200, "Content-Digest sha-256=:B64:", true},
		{"the body of a range", 206, "Content-Digest sha-256=:B64:", false},
		{"the body of a HEAD", 200, "Content-Digest sha-256=:EMPTY:", false},
		{"Artifactory", 206, "X-Checksum-Sha256 HEX", true},
		{"Artifactory behind a proxy that packs", 200, "X-Checksum-Sha256 HEX Content-Encoding gzip", false},
		{"too short", 200, "X-Checksum-Sha256 abcd", false},
		{"the hub", 302, `X-Linked-Etag "HEX"`, true},
		{"a registry", 200, "Docker-Content-Digest sha256:HEX", true},
		{"S3", 200, "X-Amz-Checksum-Sha256 B64 X-Amz-Checksum-Type FULL_OBJECT", true},
		{"S3 with parts", 200, "X-Amz-Checksum-Sha256 B64-7", false},
		{"S3 with parts, by the type", 200, "X-Amz-Checksum-Sha256 B64 X-Amz-Checksum-Type COMPOSITE", false},
		{"S3 for a range", 206, "X-Amz-Checksum-Sha256 B64", false},
		{"an ETag, which may be anything", 200, `Etag "HEX"`, false},
	} {
		resp := &http.Response{StatusCode: row.status, Header: http.Header{}, Request: &http.Request{}}
		for words := strings.Fields(row.headers); len(words) > 0; words = words[2:] {
			resp.Header.Set(words[0], fill.Replace(words[1]))
		}
		if row.status == http.StatusFound {
			resp = &http.Response{StatusCode: http.StatusOK, Request: &http.Request{Response: resp}}
		}
		if got := digestOf(resp); (got == digest.FromString("x")) != row.counts || !row.counts && got != "" {
			t.Errorf("%s: got %q", row.name, got)
		}
	}
}

func TestNewDigestIsANewVersion(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Checksum-Sha256", digest.FromString(r.Method).Encoded())
		w.Header().Set("Content-Length", "1")
	}))
	defer s.Close()
	c := newClient(t)
	r, err := Parse(s.URL, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	info, err := c.Probe(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(t.Context(), r, info.Version, 0, -1); !errors.Is(err, ErrChanged) {
		t.Errorf("another digest: %v", err)
	}
	if r.Tag(info.Version, nil) == r.Tag(Version{Size: info.Size}, nil) {
		t.Error("the tag ignores the digest")
	}
	if info, err = c.Probe(t.Context(), r); err != nil || info.Digest != "" {
		t.Errorf("the digest of a file that keeps changing is %q, %v", info.Digest, err)
	}
}

func FuzzDigestHeader(f *testing.F) {
	f.Add("sha-256=:LXEWQrcmsEQBYnyp+6wy9chTD7GQPMTbAiWHF5IaSIE=:")
	f.Add(strings.Repeat("A", 64))
	f.Fuzz(func(t *testing.T, value string) {
		for _, h := range digestHeaders {
			d := h.find(http.Header{h.name: {value}})
			if d != "" && (d.Validate() != nil || d.Algorithm() != digest.SHA256) {
				t.Errorf("%s: %q gives %q", h.name, value, d)
			}
		}
	})
}

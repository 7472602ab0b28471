package origin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestValidate(t *testing.T) {
	one := func(host string, r Registry) Config { return Config{Registries: named(host, r)} }
	for _, tt := range []struct {
		name string
		cfg  Config
		want string // part of the error; empty: valid
	}{
		{"empty", Config{}, ""},
		{"address by default", one("harbor.test", Registry{}), ""},
		{"https", one("harbor.test", Registry{URL: "https://harbor.test:8443"}), ""},
		{"http with path", one("harbor.test", Registry{URL: "http://10.0.0.1/cache/"}), ""},
		{"no scheme", one("harbor.test", Registry{URL: "harbor.test:8443"}), "want a URL"},
		{"other scheme", one("harbor.test", Registry{URL: "ftp://harbor.test"}), "want a URL"},
		{"no host", one("harbor.test", Registry{URL: "https:///x"}), "want a URL"},
		{"credentials", one("harbor.test", Registry{URL: "https://u:geheim@harbor.test"}), "credentials"},
		{"query", one("harbor.test", Registry{URL: "https://harbor.test/?k=geheim"}), "query"},
		{"fragment", one("harbor.test", Registry{URL: "https://harbor.test/#geheim"}), "fragment"},
		{"not a URL", one("harbor.test", Registry{URL: "https://u:geheim@har bor\x00"}), "invalid URL"},
		{"path with dots", one("harbor.test", Registry{URL: "https://harbor.test/a/../b"}), "malformed path"},
		{"bad name", one("har bor", Registry{}), "not a registry host"},
		{"twice", Config{Registries: []Registry{{Host: "docker.io"}, {Host: "index.docker.io"}}}, "twice"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := tt.cfg.Validate()
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
			if err != nil && strings.Contains(err.Error(), "geheim") {
				t.Errorf("error contains the secret: %v", err)
			}
			if c, newErr := New(tt.cfg); (newErr == nil) != (err == nil) {
				t.Errorf("New: %v, Validate: %v", newErr, err)
			} else if c != nil {
				_ = c.Close()
			}
		})
	}
}

func TestNewReadsCA(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty.pem")
	if err := os.WriteFile(empty, []byte("nothing"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, ca, want string
	}{
		{"good", caFile(t), ""},
		{"missing", filepath.Join(t.TempDir(), "none.pem"), "no such file"},
		{"no certificate", empty, "no certificate"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := New(Config{Registries: []Registry{{Host: "harbor.test", CA: tt.ca}}})
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Fatalf("got %v, want %q", err, tt.want)
			}
			if c != nil {
				_ = c.Close()
			}
		})
	}
}

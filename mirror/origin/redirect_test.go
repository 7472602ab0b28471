package origin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
)

const basicAuth = "Basic dXNlcjpnZWhlaW0=" // user:geheim

func redirectTo(location string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", location)
		w.WriteHeader(http.StatusTemporaryRedirect)
		_, _ = io.WriteString(w, "elsewhere")
	}
}

// visits records which hosts get a request, and with which credentials.
type visits struct {
	f    *memNetwork
	seen []string // "HOST AUTHORIZATION"
}

func (v *visits) record(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v.f.mu.Lock()
		v.seen = append(v.seen, strings.TrimSpace(r.Host+" "+r.Header.Get("Authorization")))
		v.f.mu.Unlock()
		h(w, r)
	}
}

func TestRedirects(t *testing.T) {
	const signed = "/blob?X-Signature=geheim"
	named := func(url string) []Registry { return []Registry{{Host: "reg.test", URL: url}} }
	insecure := []Registry{{Host: "reg.test", URL: "https://reg.test", Insecure: true}}
	for _, tt := range []struct {
		name     string
		configs  []Registry // nil: not configured, https
		own      string     // the registry's IP address; empty is a public one
		location string
		want     error
		visits   string
	}{
		{name: "same host", location: "/other" + signed, visits: "reg.test Bearer|reg.test Bearer"},
		{name: "same host, with its port", location: "https://reg.test:443" + signed, visits: "reg.test Bearer|reg.test:443 Bearer"},
		{name: "storage loses credentials", location: "https://storage.test" + signed, visits: "reg.test Bearer|storage.test"},
		{name: "other port loses credentials", location: "https://reg.test:8443" + signed, visits: "reg.test Bearer|reg.test:8443"},
		{name: "upper case is the same host", location: "https://REG.test" + signed, visits: "reg.test Bearer|REG.test Bearer"},
		{name: "no scheme", location: "//storage.test" + signed, visits: "reg.test Bearer|storage.test"},
		{name: "fragment is dropped", location: "https://storage.test" + signed + "#x", visits: "reg.test Bearer|storage.test"},
		{name: "another host and back: credentials stay dropped", location: "https://back.test/", visits: "reg.test Bearer|back.test|reg.test"},

		{name: "https to http loses credentials", location: "http://plain.test" + signed, visits: "reg.test Bearer|plain.test"},
		{name: "https to http at the same host stays on https", location: "http://reg.test" + signed, visits: "reg.test Bearer|reg.test Bearer"},
		{name: "https to http at another port", location: "http://reg.test:8080" + signed, visits: "reg.test Bearer|reg.test:8080"},
		{name: "http registry to http", configs: named("http://reg.test"), location: "http://plain.test" + signed, visits: "reg.test Bearer|plain.test"},
		{name: "http registry to https loses credentials", configs: named("http://reg.test"), location: "https://reg.test" + signed, visits: "reg.test Bearer|reg.test"},
		{name: "insecure registry to http", configs: insecure, location: "http://plain.test" + signed, visits: "reg.test Bearer|plain.test"},
		{name: "other scheme", location: "file:///etc/passwd", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "gopher", location: "gopher://storage.test/", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "user information", location: "https://u:geheim@storage.test" + signed, want: ErrRefused, visits: "reg.test Bearer"},
		{name: "no host", location: "https:///blob", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "no Location", location: "", want: ErrInvalid, visits: "reg.test Bearer"},
		{name: "no URL", location: "https://%zz?geheim", want: ErrInvalid, visits: "reg.test Bearer"},
		{name: "loop", location: "/again", want: ErrInvalid, visits: strings.TrimSuffix(strings.Repeat("reg.test Bearer|", maxRedirects+1), "|")},

		{name: "public to loopback", location: "https://loop.test" + signed, want: ErrRefused, visits: "reg.test Bearer"},
		{name: "public to loopback address", location: "https://127.0.0.1/", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "public to loopback in disguise", location: "https://[::ffff:127.0.0.1]/", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "public to private", location: "https://private.test" + signed, want: ErrRefused, visits: "reg.test Bearer"},
		{name: "public to metadata", location: "https://169.254.169.254/latest/", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "public to metadata by name", location: "https://metadata.test/", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "private to private", own: "10.0.0.1", location: "https://private.test" + signed, visits: "reg.test Bearer|private.test"},
		{name: "private to loopback", own: "10.0.0.1", location: "https://loop.test" + signed, want: ErrRefused, visits: "reg.test Bearer"},
		{name: "private to metadata", own: "10.0.0.1", location: "https://metadata.test/", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "configured to private", configs: named("https://reg.test"), location: "https://private.test" + signed, visits: "reg.test Bearer|private.test"},
		{name: "configured to loopback", configs: named("https://reg.test"), location: "https://loop.test" + signed, want: ErrRefused, visits: "reg.test Bearer"},
		{name: "configured, insecure, to metadata", configs: insecure, location: "http://169.254.169.254/latest/", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "configured on loopback to loopback", configs: named("https://reg.test"), own: "127.0.0.2", location: "https://loop.test" + signed, visits: "reg.test Bearer|loop.test"},
		{name: "configured on loopback to metadata", configs: named("https://reg.test"), own: "127.0.0.2", location: "https://metadata.test/", want: ErrRefused, visits: "reg.test Bearer"},
		{name: "not configured, on loopback", own: "127.0.0.2", location: "/", want: ErrRefused},
		{name: "not configured, on metadata", own: "169.254.169.254", location: "/", want: ErrRefused},
		{name: "configured by name, on metadata", configs: named("https://reg.test"), own: "169.254.169.254", location: "/", want: ErrRefused},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			v := &visits{f: f}
			own := tt.own
			if own == "" {
				own = "93.184.216.1"
			}
			registry := v.record(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == blobPath || r.URL.Path == "/again" {
					redirectTo(tt.location)(w, r)
					return
				}
				_, _ = w.Write(content)
			})
			blob := v.record(func(w http.ResponseWriter, r *http.Request) {
				if q := r.URL.RawQuery; q != "X-Signature=geheim" {
					t.Errorf("query %q", q)
				}
				_, _ = w.Write(content)
			})
			f.serve("https://reg.test", own, registry)
			f.serve("http://reg.test", own, registry)
			f.serve("https://reg.test:8443", own, blob)
			f.serve("http://reg.test:8080", own, blob)
			f.names["REG.test"] = f.names["reg.test"]
			f.serve("https://storage.test", "93.184.216.2", blob)
			f.serve("http://plain.test", "93.184.216.3", blob)
			f.serve("https://private.test", "10.0.0.3", blob)
			f.serve("https://loop.test", "127.0.0.3", blob)
			f.serve("https://metadata.test", "169.254.169.254", blob)
			f.serve("https://back.test", "93.184.216.4", v.record(redirectTo("https://reg.test/end")))
			c := f.client(Config{Registries: tt.configs, attempts: 1})

			r := wholeBlob()
			r.Authorization = "Bearer geheim"
			b, err := c.Blob(context.Background(), r)
			if !errors.Is(err, tt.want) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
			if err != nil && (strings.Contains(err.Error(), "geheim") || strings.Contains(err.Error(), "Signature")) {
				t.Errorf("error contains a secret: %v", err)
			}
			if err == nil {
				if got, err := io.ReadAll(b); err != nil || string(got) != string(content) {
					t.Errorf("read %d bytes, %v", len(got), err)
				}
				b.Close()
			}
			if got := strings.ReplaceAll(strings.Join(v.seen, "|"), " geheim", ""); got != tt.visits {
				t.Errorf("visits\n%s, want\n%s", got, tt.visits)
			}
		})
	}
}

// A redirect must not reuse a connection to an address that it is not allowed to dial itself.
func TestRedirectDoesNotReuseForbiddenConnection(t *testing.T) {
	f := newMemNetwork(t)
	f.serve("https://intern.test", "10.0.0.1", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) })
	f.serve("https://evil.test", "93.184.216.1", redirectTo("https://intern.test/secret"))
	c := f.client(Config{attempts: 1})
	r := wholeBlob()
	r.Registry = "intern.test" // allowed as a direct request; the connection stays open
	b, err := c.Blob(context.Background(), r)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, b)
	b.Close()
	r.Registry = "evil.test"
	if _, err := c.Blob(context.Background(), r); !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want ErrRefused", err)
	}
}

// A 401 or 403 of the host that a registry redirects to is about the signature of the URL. So it
// is not reported as a refusal by the registry, and clients see neither its challenge nor its
// body.
func TestErrorsAfterRedirect(t *testing.T) {
	for _, tt := range []struct {
		status     int
		is, isNot  error
		toClient   int
		temporary  bool
		challenged bool
	}{
		{status: 403, is: ErrUnreachable, isNot: oci.ErrDenied, toClient: 502, temporary: true},
		{status: 401, is: ErrUnreachable, isNot: oci.ErrUnauthorized, toClient: 502, temporary: true},
		{status: 404, is: oci.ErrNotFound, isNot: ErrUnreachable, toClient: 404},
		{status: 503, is: ErrUnreachable, isNot: oci.ErrNotFound, toClient: 503, temporary: true},
		{status: 429, is: oci.ErrThrottled, isNot: ErrUnreachable, toClient: 429, temporary: true},
	} {
		t.Run(fmt.Sprint(tt.status), func(t *testing.T) {
			f := newMemNetwork(t)
			f.serve("http://reg.test", "10.0.0.1", redirectTo("http://storage.test/x?geheim"))
			f.serve("http://storage.test", "10.0.0.2", func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("WWW-Authenticate", `Basic realm="give me your password"`)
				w.WriteHeader(tt.status)
				_, _ = io.WriteString(w, "<StringToSign>geheim</StringToSign>")
			})
			cfg := plain()
			cfg.attempts = 1
			_, err := f.client(cfg).Blob(context.Background(), wholeBlob())
			var e *Error
			if !errors.As(err, &e) || !errors.Is(err, tt.is) || errors.Is(err, tt.isNot) || e.Temporary != tt.temporary {
				t.Fatalf("got %#v", err)
			}
			status, header, body := e.HTTP()
			if status != tt.toClient || header.Get("WWW-Authenticate") != "" || len(body) > 0 || len(e.Body) > 0 || len(e.Challenge) > 0 {
				t.Errorf("client gets %d %v %q", status, header, body)
			}
			if strings.Contains(err.Error(), "geheim") {
				t.Error(err)
			}
		})
	}
}

// An address that meshd refuses may be fine for the operator, for example if a public registry keeps
// its blobs in a private network. The client reads which host it is, and which setting allows it.
func TestRefusedAddressNamesTheSetting(t *testing.T) {
	const remedy = " (to allow that, add reg.test=https://reg.test to the setting registry)"
	for _, tt := range []struct {
		name, own, storage string
		configured         bool
		want               string
	}{
		{"private storage", "93.184.216.1", "10.0.0.3", false, "s3.test has the private address 10.0.0.3" + remedy},
		{"registry on this host", "127.0.0.2", "10.0.0.3", false, "reg.test has the loopback address 127.0.0.2" + remedy},
		{"no setting for metadata", "93.184.216.1", "169.254.169.254", false, "s3.test has the link-local address 169.254.169.254"},
		{"no setting for loopback", "93.184.216.1", "127.0.0.3", true, "s3.test has the loopback address 127.0.0.3"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			f.serve("https://reg.test", tt.own, redirectTo("https://s3.test/x"))
			f.serve("https://s3.test", tt.storage, serveBlob)
			cfg := Config{attempts: 1}
			if tt.configured {
				cfg.Registries = []Registry{{Host: "reg.test"}}
			}
			_, err := f.client(cfg).Blob(context.Background(), wholeBlob())
			var e *Error
			if !errors.As(err, &e) || !errors.Is(err, ErrRefused) {
				t.Fatalf("got %v", err)
			}
			want := `{"errors":[{"code":"UNAVAILABLE","message":"reg.test: destination not allowed: ` + tt.want + `"}]}`
			if status, _, body := e.HTTP(); status != http.StatusBadGateway || strings.TrimSpace(string(body)) != want {
				t.Errorf("client gets %d %s, want %s", status, body, want)
			}
		})
	}
}

// The error names the storage server that refuses a blob, and the setting that may help.
func TestRefusalOfStorageIsExplained(t *testing.T) {
	f := newMemNetwork(t)
	f.serve("http://storage.test", "10.0.0.2", status(403))
	f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://storage.test/x?signature=secret", http.StatusTemporaryRedirect)
	})
	_, err := f.client(plain()).Blob(t.Context(), wholeBlob())
	if err == nil || !strings.Contains(err.Error(), "403 Forbidden from storage.test") || !strings.Contains(err.Error(), "proxy of the setting registry") || strings.Contains(err.Error(), "secret") {
		t.Error(err)
	}
}

package origin

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/sleep"
)

// mirrored is the registry reg.test with the mirrors m1.test and m2.test.
type mirrored struct {
	client *Client

	mu    sync.Mutex
	asked []string // the host of each request, except those for /v2/
}

// withBothKindsOfMirrors runs a test with mirrors of the host, and with mirrors of the configuration.
// A host without a handler is down.
func withBothKindsOfMirrors(t *testing.T, handlers map[string]http.HandlerFunc, test func(*testing.T, *mirrored)) {
	for _, kind := range []string{"of the host", "configured"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, w := newMemNetwork(t), new(mirrored)
				for name, ip := range map[string]string{"m1": "10.0.0.1", "m2": "10.0.0.2", "reg": "10.0.0.3"} {
					f.serve("https://"+name+".test", ip, w.record(name, handlers[name]))
				}
				cfg := Config{Registries: named("reg.test", Registry{Mirrors: []string{"https://m1.test", "https://m2.test"}})}
				if kind == "of the host" {
					mirrors := hostmirrors.ParseHosts("", []byte("[host.'m1.test']\n[host.'m2.test']\n"))
					mirrors[0].CA, mirrors[1].CA = caFile(t), caFile(t)
					cfg = Config{Registries: named("reg.test", Registry{}), HostMirrors: func(string, hostmirrors.Runtime) []hostmirrors.Mirror { return mirrors }}
				}
				w.client = f.client(cfg)
				test(t, w)
				time.Sleep(2 * lateTTL) // probes and late requests end
			})
		})
	}
}

func (w *mirrored) record(name string, h http.HandlerFunc) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/" {
			w.mu.Lock()
			w.asked = append(w.asked, name)
			w.mu.Unlock()
		}
		switch {
		case h == nil:
			<-r.Context().Done()
		case r.URL.Path != "/v2/":
			h(rw, r)
		}
	}
}

// takeAsked returns who was asked since the last call.
func (w *mirrored) takeAsked() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	asked := strings.Join(slices.Compact(w.asked), " ") // a slow request is sent again
	w.asked = nil
	return asked
}

func TestBlobSaysWhetherAMirrorSendsIt(t *testing.T) {
	for _, row := range []struct {
		name          string
		m1, reg       http.HandlerFunc
		registryFirst bool
		asked         string
		fromMirror    bool
	}{
		{"a mirror has it", serveBlob, serveBlob, false, "m1", true},
		{"no mirror has it", http.NotFound, serveBlob, false, "m1 m2 reg", false},
		{"the registry first", serveBlob, serveBlob, true, "reg", false},
		{"the registry first, which lacks it", serveBlob, http.NotFound, true, "reg m2 m1", true},
		{"the registry first, which is down", serveBlob, nil, true, "reg m2 m1", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": row.m1, "m2": http.NotFound, "reg": row.reg}, func(t *testing.T, w *mirrored) {
				r := wholeBlob()
				r.RegistryFirst = row.registryFirst
				b, err := w.client.Blob(t.Context(), r)
				if err != nil {
					t.Fatal(err)
				}
				defer b.Close()
				if _, err := io.Copy(io.Discard, b); err != nil {
					t.Fatal(err)
				}
				if asked := w.takeAsked(); asked != row.asked || b.FromMirror != row.fromMirror {
					t.Errorf("asked %q, from a mirror: %v; want %q, %v", asked, b.FromMirror, row.asked, row.fromMirror)
				}
			})
		})
	}
}

func respond(contentType, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		_, _ = io.WriteString(w, body)
	}
}

func refuse(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

// sendSlowly sends ourBlob in parts of 100 bytes, and waits after each.
func sendSlowly(pause time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(content)))
		for part := range slices.Chunk(content, 100) {
			_, _ = w.Write(part)
			if http.NewResponseController(w).Flush() != nil || !sleep.For(r.Context(), pause) {
				return
			}
		}
	}
}

func breakOff(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Length", strconv.Itoa(len(content)))
	_, _ = w.Write(content[:100])
}

// fetchTime is longer than a request usually waits.
const fetchTime = headerTimeout + 3*time.Second

// fetchFirst is a cache that needs fetchTime before it can send ourBlob.
func fetchFirst(w http.ResponseWriter, r *http.Request) {
	if sleep.For(r.Context(), fetchTime) {
		serveBlob(w, r)
	}
}

// readBlob reads ourBlob as the exchange does: it asks again if a body breaks off.
func (w *mirrored) readBlob(t *testing.T) (took time.Duration) {
	t.Helper()
	began, r := time.Now(), wholeBlob()
	r.Patience = time.Hour
	for range 3 {
		b, err := w.client.Blob(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(b)
		_ = b.Close()
		if err == nil && bytes.Equal(data, content) {
			return time.Since(began)
		}
		if !errors.Is(err, ErrUnreachable) {
			t.Fatalf("%d bytes: %v", len(data), err)
		}
	}
	t.Fatal("no end after three requests")
	return 0
}

func TestBlobGoesOnAtTheNextSource(t *testing.T) {
	const once, twice = sourceHeadStart, 2 * sourceHeadStart
	wrongRange := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Range", "bytes 5-9/1000")
		w.WriteHeader(http.StatusPartialContent)
	}
	for _, row := range []struct {
		name        string
		m1, m2, reg http.HandlerFunc
		took        time.Duration
		asked, then string // for the first blob, and for the next
	}{
		{"down", nil, http.NotFound, serveBlob, once, "m1 m2 reg", "m2 reg"},
		{"hangs", hang, serveBlob, serveBlob, once, "m1 m2", "m2"},
		{"both hang", hang, hang, serveBlob, twice, "m1 m2 reg", "reg"},
		{"5xx", refuse(500), refuse(503), serveBlob, 0, "m1 m2 reg", "m1 m2 reg"},
		{"no bytes", refuse(204), respond("", ""), serveBlob, 0, "m1 m2 reg", "m1 m2 reg"},
		{"a web page, a wrong range", respond("text/html", "<html></html>"), wrongRange, serveBlob, 0, "m1 m2 reg", "m1 m2 reg"},
		{"calls the blob a web page", respond("text/html", string(content)), http.NotFound, nil, 0, "m1", "m1"},
		{"both break off", breakOff, breakOff, serveBlob, 0, "m1 m2 reg", "reg"},
		{"stalls", sendSlowly(time.Hour), http.NotFound, serveBlob, once, "m1 m2 reg m2 reg", "m2 reg"},
		{"drips", sendSlowly(300 * time.Millisecond), http.NotFound, serveBlob, once, "m1 m2 reg m2 reg", "m2 reg"},
		{"drips, and nobody else has it", sendSlowly(time.Second), http.NotFound, http.NotFound, 9 * time.Second, "m1 m2 reg", "m1 m2 reg"},
		{"a slow cache, and no registry", fetchFirst, http.NotFound, nil, fetchTime, "m1 m2 reg", "m1 m2 reg"},
		{"a slow cache, and a registry that refuses", fetchFirst, http.NotFound, refuse(403), fetchTime, "m1 m2 reg", "m1 m2 reg"},
	} {
		t.Run(row.name, func(t *testing.T) {
			withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": row.m1, "m2": row.m2, "reg": row.reg}, func(t *testing.T, w *mirrored) {
				if took, asked := w.readBlob(t), w.takeAsked(); took != row.took || asked != row.asked {
					t.Errorf("asked %q in %v, want %q in %v", asked, took, row.asked, row.took)
				}
				if _, asked := w.readBlob(t), w.takeAsked(); asked != row.then {
					t.Errorf("then asked %q, want %q", asked, row.then)
				}
			})
		})
	}
}

func TestManifestGoesOnAtTheNextSource(t *testing.T) {
	const manifest, mediaType = `{"schemaVersion":2}`, "application/json"
	d := digest.FromString(manifest)
	misnamed := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Docker-Content-Digest", d.String())
		respond(mediaType, "{}")(w, r)
	}
	for _, row := range []struct {
		name, reference string
		mirror          http.HandlerFunc
	}{
		{"another manifest", d.String(), respond(mediaType, "{}")},
		{"not the stated digest", "v1", misnamed},
		{"no JSON", "v1", respond(mediaType, manifest[:9])},
		{"a web page", "v1", respond("text/html", manifest)},
		{"breaks off", "v1", breakOff},
		{"stalls", d.String(), sendSlowly(time.Hour)},
	} {
		t.Run(row.name, func(t *testing.T) {
			withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": row.mirror, "m2": http.NotFound, "reg": respond(mediaType, manifest)}, func(t *testing.T, w *mirrored) {
				began := time.Now()
				resp, err := w.client.Do(t.Context(), Request{Ref: testRef, Path: "manifests/" + row.reference, Runtime: hostmirrors.Containerd})
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close()
				data, _ := io.ReadAll(resp.Body)
				if asked := w.takeAsked(); string(data) != manifest || asked != "m1 m2 reg" || time.Since(began) > sourceHeadStart {
					t.Errorf("got %q from %q after %v", data, asked, time.Since(began))
				}
			})
		})
	}
}

// A client sends its login only after a 401.
func TestRefusalDoesNotWaitLongForAMirror(t *testing.T) {
	withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": hang, "m2": http.NotFound, "reg": refuse(401)}, func(t *testing.T, w *mirrored) {
		began := time.Now()
		_, err := w.client.Do(t.Context(), Request{Ref: testRef, Path: "manifests/" + digest.FromString("").String(), Runtime: hostmirrors.Containerd})
		if took := time.Since(began); !errors.Is(err, oci.ErrUnauthorized) || took != sourceHeadStart+refusalPatience {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestMirrorThatLeadsBackToThisNodeIsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, w := newMemNetwork(t), new(mirrored)
		f.serve("https://reg.test", "10.0.0.3", w.record("reg", serveBlob))
		f.serve("https://m1.test", "10.0.0.1", func(rw http.ResponseWriter, r *http.Request) {
			hostmirrors.MarkOwn(rw, r)
			w.record("m1", hang)(rw, r)
		})
		w.client = f.client(Config{Registries: named("reg.test", Registry{Mirrors: []string{"https://m1.test"}})})
		for _, want := range []string{"m1 reg", "reg"} {
			if took, asked := w.readBlob(t), w.takeAsked(); took >= sourceHeadStart || asked != want {
				t.Errorf("asked %q in %v, want %q", asked, took, want)
			}
			time.Sleep(2 * downTime)
		}
	})
}

func TestRegistryFirstWaitsOnlyForARegistryThatIsReached(t *testing.T) {
	for _, row := range []struct {
		name         string
		lookup, took time.Duration
		fromMirror   bool
	}{
		{"it is slow", 0, fetchTime, false},
		{"it gives no connection", time.Hour, sourceHeadStart, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, w := newMemNetwork(t), new(mirrored)
			f.serve("https://reg.test", "10.0.0.3", w.record("reg", fetchFirst))
			f.serve("https://m1.test", "10.0.0.1", serveBlob)
			w.client = f.client(Config{Registries: named("reg.test", Registry{Mirrors: []string{"https://m1.test"}})})
			w.readBlob(t) // leaves a connection to the mirror
			f.lookup = row.lookup
			began, r := time.Now(), wholeBlob()
			r.RegistryFirst, r.Patience = true, time.Hour
			b, err := w.client.Blob(t.Context(), r)
			if err != nil {
				t.Fatal(err)
			}
			_ = b.Close()
			if took := time.Since(began); took != row.took || b.FromMirror != row.fromMirror {
				t.Errorf("%s: after %v, from a mirror: %v", row.name, took, b.FromMirror)
			}
			time.Sleep(2 * lateTTL) // the dial ends
		})
	}
}

// Hosts without a mirror wait for this request. They do better to hear of the refusal and go on alone.
func TestBlobDoesNotWaitLongAfterARefusal(t *testing.T) {
	for name, row := range map[string]struct {
		registryFirst bool
		authorization string
		took          time.Duration
	}{
		"the registry first": {registryFirst: true, took: refusalPatience},
		"with credentials":   {authorization: "Bearer expired", took: sourceHeadStart + refusalPatience},
	} {
		t.Run(name, func(t *testing.T) {
			withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": hang, "m2": http.NotFound, "reg": refuse(403)}, func(t *testing.T, w *mirrored) {
				began, r := time.Now(), wholeBlob()
				r.RegistryFirst, r.Authorization, r.Patience = row.registryFirst, row.authorization, time.Hour
				if _, err := w.client.Blob(t.Context(), r); !errors.Is(err, oci.ErrDenied) || time.Since(began) != row.took {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
			})
		})
	}
}

// silentMirrorCost is how long the first tag waits for a mirror that only accepts connections.
const silentMirrorCost = downCheckInterval + 5*time.Second

// namesTag is a source that needs some time for a tag, and names itself in the response. It hangs
// on content with a digest, and on the tag "stuck".
func namesTag(name string, delay time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, ":") || strings.HasSuffix(r.URL.Path, "/stuck") {
			hang(w, r)
		} else if sleep.For(r.Context(), delay) {
			w.Header().Set("Source", name)
			respond("application/json", "{}")(w, r)
		}
	}
}

// hasEverything is a registry that responds at once, and names itself in the response.
func hasEverything(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Source", "reg")
	respond("application/octet-stream", string(content))(w, r)
}

// wantManifest checks which source responds for a manifest, and how soon.
func (w *mirrored) wantManifest(t *testing.T, method, reference, source string, within time.Duration) {
	t.Helper()
	began := time.Now()
	resp, err := w.client.Do(t.Context(), Request{Ref: testRef, Method: method, Path: "manifests/" + reference, Runtime: hostmirrors.Containerd})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, took := resp.Header.Get("Source"), time.Since(began); got != source || took > within {
		t.Errorf("%s %s: %q responded after %v, want %q within %v", method, reference, got, took, source, within)
	}
}

func TestSlowMirrorStillNamesTheTag(t *testing.T) {
	for _, delay := range []time.Duration{4 * time.Second, 12 * time.Second, 23 * time.Second} {
		t.Run(delay.String(), func(t *testing.T) {
			withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": namesTag("m1", delay), "m2": namesTag("m2", 0), "reg": hasEverything}, func(t *testing.T, w *mirrored) {
				w.wantManifest(t, http.MethodHead, "v1", "m1", delay)
				if asked := w.takeAsked(); asked != "m1" {
					t.Errorf("asked %q, want only the first mirror", asked)
				}
				// Slow content does not change who names tags.
				w.readBlob(t)
				w.wantManifest(t, http.MethodGet, digest.FromBytes(content).String(), "reg", 2*sourceHeadStart)
				w.wantManifest(t, http.MethodGet, "v1", "m1", delay)
			})
		})
	}
}

func TestTagThatHangsAtAMirrorCostsOneTimeout(t *testing.T) {
	const delay = 4 * time.Second
	withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": namesTag("m1", delay), "m2": http.NotFound, "reg": hasEverything}, func(t *testing.T, w *mirrored) {
		w.wantManifest(t, http.MethodHead, "stuck", "reg", tagTimeout)
		w.wantManifest(t, http.MethodGet, "stuck", "reg", downCheckInterval)
		w.wantManifest(t, http.MethodHead, "v1", "m1", delay)
	})
}

func TestRefusalOfATagDoesNotWaitForAMirrorThatIsDown(t *testing.T) {
	withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m2": http.NotFound, "reg": refuse(401)}, func(t *testing.T, w *mirrored) {
		for _, within := range []time.Duration{silentMirrorCost, 0} {
			began := time.Now()
			_, err := w.client.Do(t.Context(), Request{Ref: testRef, Path: "manifests/v1", Runtime: hostmirrors.Containerd})
			if took := time.Since(began); !errors.Is(err, oci.ErrUnauthorized) || took > within {
				t.Errorf("got %v after %v, want a 401 within %v", err, took, within)
			}
		}
	})
}

// The mirror is as slow at /v2/ as for its tags.
func TestTagPassesAMirrorOnlyWhileItIsDown(t *testing.T) {
	const busy = 4 * time.Second
	synctest.Test(t, func(t *testing.T) {
		f, w := newMemNetwork(t), new(mirrored)
		var delay atomic.Int64
		f.serve("https://reg.test", "10.0.0.3", hasEverything)
		f.serve("https://m1.test", "10.0.0.1", func(rw http.ResponseWriter, r *http.Request) {
			namesTag("m1", time.Duration(delay.Load()))(rw, r)
		})
		w.client = f.client(Config{Registries: named("reg.test", Registry{Mirrors: []string{"https://m1.test"}})})

		delay.Store(int64(time.Hour))
		w.wantManifest(t, http.MethodHead, "v1", "reg", silentMirrorCost)
		w.wantManifest(t, http.MethodHead, "v2", "reg", 0)
		time.Sleep(time.Hour)

		delay.Store(0)
		w.wantManifest(t, http.MethodHead, "v1", "m1", 0)
		time.Sleep(time.Hour)

		delay.Store(int64(busy))
		for range 5 { // later probes find idle connections
			var pulls sync.WaitGroup
			for range 3 {
				pulls.Go(func() { w.wantManifest(t, http.MethodHead, "v1", "m1", busy) })
			}
			pulls.Wait()
			w.wantManifest(t, http.MethodHead, "v1", "m1", busy)
		}
		time.Sleep(2 * lateTTL) // the last probe ends
	})
}

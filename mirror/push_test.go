package mirror

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// send serves one request with a body.
func (w *world) send(method, target, body string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(context.Background(), method, target, strings.NewReader(body))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	rec := httptest.NewRecorder()
	w.ServeHTTP(rec, r)
	return rec
}

// answerWith returns a pushHook that answers with a status and headers, given as pairs of name and
// value.
func answerWith(status int, headers ...string) func(origin.Request, []byte) (*http.Response, error) {
	return func(origin.Request, []byte) (*http.Response, error) {
		h := http.Header{}
		for i := 0; i < len(headers); i += 2 {
			h.Set(headers[i], headers[i+1])
		}
		resp := response(h, nil)
		resp.StatusCode = status
		return resp, nil
	}
}

// TestPushIsForwarded: each request of a push reaches the registry with the client's credentials,
// and the registry's answer reaches the client. Other headers are left out, and nothing is stored.
func TestPushIsForwarded(t *testing.T) {
	d := someSHA256
	for _, c := range []struct{ method, target, wantPath, wantQuery string }{
		{"POST", appPath + "blobs/uploads/", "blobs/uploads/", ""},
		{"POST", appPath + "blobs/uploads", "blobs/uploads/", ""},
		{"POST", "/v2/team/app/blobs/uploads/?ns=h.example&digest=" + d, "blobs/uploads/", "digest=sha256%3A" + d[7:]},
		{"POST", appPath + "blobs/uploads/?mount=" + d + "&from=h.example/team/base", "blobs/uploads/", "from=team%2Fbase&mount=sha256%3A" + d[7:]},
		{"POST", appPath + "blobs/uploads/?mount=" + d + "&from=other.example/team/base", "blobs/uploads/", ""},
		{"PATCH", appPath + "blobs/uploads/6c3c-1?_state=a%2Bb", "blobs/uploads/6c3c-1", "_state=a%2Bb"},
		{"PUT", appPath + "blobs/uploads/6c3c-1?_state=x&digest=" + d, "blobs/uploads/6c3c-1", "_state=x&digest=sha256%3A" + d[7:]},
		{"GET", appPath + "blobs/uploads/6c3c-1", "blobs/uploads/6c3c-1", ""},
		{"DELETE", appPath + "blobs/uploads/6c3c-1", "blobs/uploads/6c3c-1", ""},
		{"PUT", appPath + "manifests/latest", "manifests/latest", ""},
		{"PUT", appPath + "manifests/" + d, "manifests/" + d, ""},
		{"DELETE", appPath + "manifests/" + d, "manifests/" + d, ""},
		{"DELETE", appPath + "blobs/" + d, "blobs/" + d, ""},
	} {
		t.Run(c.method+" "+c.wantPath, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.origin.pushHook = answerWith(202, "Range", "0-4", "Docker-Content-Digest", d, "Set-Cookie", "secret")
			rec := w.send(c.method, c.target, "bytes", "Authorization", "Bearer theirs", "Content-Type", "a/b", "Content-Range", "0-4", "Cookie", "secret")
			wantStatus(t, rec, 202)
			if h := rec.Header(); h.Get("Range") != "0-4" || h.Get("Docker-Content-Digest") != d || h.Get("Set-Cookie") != "" {
				t.Errorf("answer %v", h)
			}
			got := w.origin.pushes[0]
			if got.Ref != (oci.Ref{Registry: "h.example", Repository: "team/app"}) || got.Method != c.method || got.Path != c.wantPath || got.RawQuery != c.wantQuery ||
				got.body != "bytes" || got.Authorization != "Bearer theirs" || got.Header.Get("Content-Type") != "a/b" ||
				got.Header.Get("Content-Range") != "0-4" || got.Header.Get("Cookie") != "" {
				t.Errorf("asked %+v", got)
			}
			if got.length != 5 {
				t.Error("the registry does not get the length")
			}
			if len(w.docs.docs)+len(w.publicRecords()) != 0 {
				t.Error("something was stored")
			}
		})
	}
}

// TestPushLocation: a Location at the registry is rewritten to the mirror, one elsewhere is not.
func TestPushLocation(t *testing.T) {
	for name, c := range map[string]struct{ target, location, want string }{
		"absolute":       {appPath + "blobs/uploads/", "https://h.example/api/v2/team/app/blobs/uploads/u-1?_state=a%2Bb", "http://example.com/v2/h.example/team/app/blobs/uploads/u-1?_state=a%2Bb"},
		"path only":      {appPath + "blobs/uploads/", "/api/v2/team/app/blobs/uploads/u-1", "http://example.com/v2/h.example/team/app/blobs/uploads/u-1"},
		"with ns":        {"/v2/team/app/blobs/uploads/?ns=h.example", "/api/v2/team/app/blobs/uploads/u-1?x=y", "http://example.com/v2/team/app/blobs/uploads/u-1?ns=h.example&x=y"},
		"of a blob":      {appPath + "blobs/uploads/u-1", "/api/v2/team/app/blobs/" + someSHA256, "http://example.com/v2/h.example/team/app/blobs/" + someSHA256},
		"of a manifest":  {appPath + "manifests/latest", "/api/v2/team/app/manifests/" + someSHA256, "http://example.com/v2/h.example/team/app/manifests/" + someSHA256},
		"another host":   {appPath + "blobs/uploads/", "https://storage.example/x?sig=1", "https://storage.example/x?sig=1"},
		"another scheme": {appPath + "blobs/uploads/", "http://h.example/api/v2/team/app/blobs/uploads/u-1", "http://h.example/api/v2/team/app/blobs/uploads/u-1"},
		"invalid":        {appPath + "blobs/uploads/", "https://[", "https://["},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{}, origin.Registry{Host: "h.example", URL: "https://h.example/api"})
			w.origin.pushHook = answerWith(202, "Location", c.location)
			method := "POST"
			if !strings.HasSuffix(c.target, "uploads/") && !strings.Contains(c.target, "?") {
				method = "PUT"
			}
			if got := w.send(method, c.target, "").Header().Get("Location"); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
}

// TestUploadOutsideOfTheAPI: the registry may keep an upload at any path. The client's next
// request reaches it, and one for another repository does not.
func TestUploadOutsideOfTheAPI(t *testing.T) {
	for _, at := range []string{"/v2/team/app/blobs/upload/u-1", "/artifacts-uploads/namespaces/team/x"} {
		w := newWorld(t, Config{}, origin.Registry{Host: "h.example", URL: "https://h.example/api"})
		w.origin.pushHook = answerWith(202, "Location", "/api"+at+"?x=y")
		next := w.send("POST", appPath+"blobs/uploads/", "").Header().Get("Location")
		mine, ok := strings.CutPrefix(next, "http://example.com/v2/h.example/team/app/blobs/uploads/"+uploadMark)
		if !ok {
			t.Fatalf("Location %s", next)
		}
		wantStatus(t, w.send("PATCH", strings.TrimPrefix(next, "http://example.com"), "data"), 202)
		if got := w.origin.pushes[1]; got.path != "/api"+at || got.RawQuery != "x=y" || got.body != "data" {
			t.Errorf("asked %+v", got)
		}
		wantStatus(t, w.send("PATCH", "/v2/h.example/other/app/blobs/uploads/"+uploadMark+mine, "data"), 404)
		mine, _, _ = strings.Cut(mine, "?")
		if _, err := w.sealer.open(tokenMark+mine, time.Now()); err == nil {
			t.Error("the name of an upload opens as a token")
		}
	}
}

// TestLocationOutsideOfTheAPIsPath: a registry has its API below /api, and names a Location that is
// not. The client comes back to the mirror, and its next request reaches the upload.
func TestLocationOutsideOfTheAPIsPath(t *testing.T) {
	for name, c := range map[string]struct{ location, reaches string }{
		"own path for uploads":         {"/uploads/u-1", "/uploads/u-1"},
		"own path, with the host":      {"https://h.example/uploads/u-1", "/uploads/u-1"},
		"path that begins as the API":  {"/api/v2-uploads/u-1", "/api/v2-uploads/u-1"},
		"unaware of the proxy's /api":  {"/v2/team/app/blobs/uploads/u-1", "/api/v2/team/app/blobs/uploads/u-1"},
		"unaware of it, with the host": {"https://h.example/v2/team/app/blobs/uploads/u-1", "/api/v2/team/app/blobs/uploads/u-1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{}, origin.Registry{Host: "h.example", URL: "https://h.example/api"})
			w.origin.pushHook = answerWith(202, "Location", c.location+"?x=y")
			location := w.send("POST", appPath+"blobs/uploads/", "").Header().Get("Location")
			next, atMirror := strings.CutPrefix(location, "http://example.com")
			if !atMirror {
				t.Fatalf("Location %s", location)
			}
			wantStatus(t, w.send("PATCH", next, "data"), 202)
			if got := w.origin.pushes[1]; got.path != c.reaches || got.RawQuery != "x=y" || got.body != "data" {
				t.Errorf("asked %+v", got)
			}
		})
	}
}

// TestPushWithLayersOfAnotherRegistry: a client that pushes an image whose base came from another
// registry asks for one token for both. It is good for the push, and the layers are sent.
func TestPushWithLayersOfAnotherRegistry(t *testing.T) {
	w := newWorld(t, Config{})
	w.origin.pushHook = func(q origin.Request, body []byte) (*http.Response, error) {
		if q.Authorization == "" {
			return nil, &fakeError{status: 401}
		}
		return answerWith(202)(q, body)
	}
	rec := w.do("GET", tokenPath+"?scope=repository:base.example/os:pull&scope=repository:h.example/team/app:pull,push", "Authorization", basic("me:secret"))
	var answer struct{ Token string }
	if err := json.Unmarshal(rec.Body.Bytes(), &answer); err != nil {
		t.Fatalf("%d %s", rec.Code, rec.Body)
	}
	wantStatus(t, w.send("POST", appPath+"blobs/uploads/?mount="+someSHA256+"&from=base.example/os", "", "Authorization", "Bearer "+answer.Token), 202)
	if got := w.origin.pushes[1]; got.Authorization != basic("me:secret") || got.RawQuery != "" {
		t.Errorf("asked %+v", got)
	}
	wantStatus(t, w.send("POST", "/v2/base.example/os/blobs/uploads/", "", "Authorization", "Bearer "+answer.Token), 401)
}

// TestPushRefused: the client gets the registry's refusal, with the mirror's own challenge, which
// asks for a token with the right to push.
func TestPushRefused(t *testing.T) {
	w := newWorld(t, Config{ManifestMax: 10})
	w.origin.pushHook = func(req origin.Request, _ []byte) (*http.Response, error) {
		if req.Authorization == "" {
			return nil, &fakeError{status: 401, header: http.Header{"Www-Authenticate": {`Basic realm="x"`}}}
		}
		return nil, &fakeError{status: 403, body: string(errorBody(codeDenied, "not yours"))}
	}
	rec := w.send("POST", appPath+"blobs/uploads/", "")
	if c := rec.Header().Get("Www-Authenticate"); rec.Code != 401 || !strings.HasSuffix(c, `scope="repository:h.example/team/app:pull,push"`) {
		t.Errorf("%d %s", rec.Code, c)
	}
	rec = w.send("POST", appPath+"blobs/uploads/", "", "Authorization", good)
	if rec.Code != 403 || !strings.Contains(rec.Body.String(), "not yours") {
		t.Errorf("%d %s", rec.Code, rec.Body)
	}
	wantStatus(t, w.send("PUT", appPath+"manifests/latest", strings.Repeat("x", 11)), 413)
	unsized := io.MultiReader(strings.NewReader(strings.Repeat("x", 11)))
	r := httptest.NewRequest("PUT", appPath+"manifests/latest", unsized)
	answer := httptest.NewRecorder()
	w.ServeHTTP(answer, r)
	wantStatus(t, answer, 413)
}

// TestPullAfterPushGetsTheNewImage: the first pull after a push gets the new image, even if the
// tag is cached and a question from before the push is still running.
func TestPullAfterPushGetsTheNewImage(t *testing.T) {
	w := newWorld(t, Config{TagTTL: time.Hour})
	repo := w.origin.repo("h.example", "team/app")
	old := w.addImage(repo, "latest", 100)
	wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
	wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
	if w.Stats().TagHits != 1 {
		t.Fatal("the tag is not cached, so that this test proves nothing")
	}
	var moved image
	w.origin.pushHook = func(origin.Request, []byte) (*http.Response, error) {
		moved = w.addImage(repo, "latest", 200)
		return answerWith(201)(origin.Request{}, nil)
	}
	// This question starts before the push and is answered after it.
	asked, answer, done := make(chan bool), make(chan bool), make(chan bool)
	w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, _ *http.Request, _ http.Handler) {
		close(asked)
		<-answer
		rw.Header().Set("Content-Type", v1.MediaTypeImageManifest)
		_, _ = rw.Write(old.data)
	})
	go func() {
		defer close(done)
		w.do("GET", appPath+"manifests/latest", "Accept", v1.MediaTypeImageManifest+", x/y")
	}()
	<-asked
	w.origin.Intercept(origintest.Manifests, nil)
	wantStatus(t, w.send("PUT", appPath+"manifests/latest", "{}"), 201)
	wantNew := func() {
		t.Helper()
		if rec := w.do("GET", appPath+"manifests/latest", "Accept", v1.MediaTypeImageManifest+", x/y"); rec.Body.String() != string(moved.data) {
			t.Fatalf("%d: the old image", rec.Code)
		}
	}
	wantNew()
	close(answer)
	<-done
	wantNew()
}

// TestPushStopsMidway: a client that stops sending gets an error, and the registry does not get a
// complete body.
func TestPushStopsMidway(t *testing.T) {
	w := newWorld(t, Config{WriteTimeout: 50 * time.Millisecond, BodyTimeout: 50 * time.Millisecond})
	w.origin.pushHook = answerWith(202)
	srv := w.serve(t, nil)
	conn, err := net.Dial("tcp", srv.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(conn, "PATCH %sblobs/uploads/u HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nhalf", appPath)
	answer, err := io.ReadAll(conn)
	if errors.Is(err, context.DeadlineExceeded) || !strings.HasPrefix(string(answer), "HTTP/1.1 400") {
		t.Fatalf("%v: %.200s", err, answer)
	}
	if len(w.origin.pushes) != 0 {
		t.Error("the registry got a complete request")
	}
}

// TestPushSlowAnswer: if the registry answers long after the whole body has arrived, the client
// still gets the answer. The read deadline for the body no longer applies then.
func TestPushSlowAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{WriteTimeout: time.Second})
		w.origin.pushHook = func(origin.Request, []byte) (*http.Response, error) {
			time.Sleep(10 * time.Second)
			return answerWith(201)(origin.Request{}, nil)
		}
		conn := dial(t, NewServer(w))
		r := bufio.NewReader(conn)
		for range 2 { // the connection stays
			fmt.Fprintf(conn, "PUT %sblobs/uploads/u HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\ndata", appPath)
			resp, err := http.ReadResponse(r, nil)
			if err != nil || resp.StatusCode != 201 || resp.Close {
				t.Fatalf("%+v, %v", resp, err)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
		}
	})
}

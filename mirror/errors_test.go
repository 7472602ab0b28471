package mirror

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

// TestErrorTable compares each row of the table with the answer that the specification asks for.
func TestErrorTable(t *testing.T) {
	type want struct {
		status         int
		manifest, blob string // OCI codes
		tags           string
		retry          bool
	}
	same := func(status int, code string) want {
		return want{status: status, manifest: code, blob: code, tags: code}
	}
	wants := map[error]want{
		errRoute:                 same(404, "UNSUPPORTED"),
		errMethod:                same(405, "UNSUPPORTED"),
		errUpload:                same(404, "BLOB_UPLOAD_UNKNOWN"),
		errLarge:                 same(413, "MANIFEST_INVALID"),
		errName:                  same(400, "NAME_INVALID"),
		errQuery:                 same(400, "NAME_INVALID"),
		oci.ErrTag:               same(404, "MANIFEST_UNKNOWN"),
		oci.ErrDigest:            same(400, "DIGEST_INVALID"),
		errRange:                 same(416, "RANGE_INVALID"),
		errBody:                  same(400, "UNSUPPORTED"),
		errScope:                 same(400, "NAME_INVALID"),
		errLogin:                 same(401, "UNAUTHORIZED"),
		errToken:                 same(401, "UNAUTHORIZED"),
		errLeftToClient:          same(401, "UNAUTHORIZED"),
		errNeedsLogin:            same(401, "UNAUTHORIZED"),
		errNoToken:               same(401, "UNAUTHORIZED"),
		oci.ErrNotFound:          {404, "MANIFEST_UNKNOWN", "BLOB_UNKNOWN", "NAME_UNKNOWN", false},
		names.ErrNoReferrers:     {404, "MANIFEST_UNKNOWN", "BLOB_UNKNOWN", "NAME_UNKNOWN", false},
		ErrBusy:                  {429, "TOOMANYREQUESTS", "TOOMANYREQUESTS", "TOOMANYREQUESTS", true},
		origin.ErrClosed:         {503, "UNAVAILABLE", "UNAVAILABLE", "UNAVAILABLE", true},
		ErrDraining:              {503, "UNAVAILABLE", "UNAVAILABLE", "UNAVAILABLE", true},
		store.ErrNoSpace:         {503, "UNAVAILABLE", "UNAVAILABLE", "UNAVAILABLE", true},
		oci.ErrCorrupt:           same(502, "MANIFEST_INVALID"),
		exchange.ErrRestarted:    same(502, "MANIFEST_INVALID"),
		names.ErrNotShared:       same(502, "UNAVAILABLE"),
		oci.ErrPage:              same(502, "UNAVAILABLE"),
		names.ErrTryLogin:        same(401, "UNAUTHORIZED"),
		content.ErrStall:         same(504, "UNAVAILABLE"),
		context.DeadlineExceeded: same(504, "UNAVAILABLE"),
	}
	if len(rows) != len(wants) {
		t.Fatalf("%d rows, %d expectations", len(rows), len(wants))
	}
	for _, r := range rows {
		t.Run(r.cause.Error(), func(t *testing.T) {
			w, ok := wants[r.cause]
			if !ok {
				t.Fatal("no expectation for this row")
			}
			for e, code := range map[endpoint]string{endpointManifest: w.manifest, endpointBlob: w.blob, endpointTags: w.tags} {
				p := problemOf(fmt.Errorf("get something: %w", r.cause), request{route: route{endpoint: e}})
				if p.status != w.status || codeOf(p.body) != code || (p.header.Get("Retry-After") != "") != w.retry {
					t.Errorf("%s: %d %s, want %d %s", e, p.status, p.body, w.status, code)
				}
			}
		})
	}
}

func TestErrorsWithoutRow(t *testing.T) {
	for name, c := range map[string]struct {
		err    error
		status int
	}{
		"anything":            {errors.New("dial tcp: connection refused"), 502},
		"network time-out":    {fmt.Errorf("dial: %w", os.ErrDeadlineExceeded), 504},
		"no answer":           {&fakeError{}, 502},
		"no answer in time":   {errors.Join(&fakeError{}, context.DeadlineExceeded), 504},
		"503 of a hub":        {&fakeError{status: 503}, 503},
		"nonsense status":     {&fakeError{status: 200}, 502},
		"nonsense status 999": {&fakeError{status: 999}, 502},
	} {
		t.Run(name, func(t *testing.T) {
			p := problemOf(c.err, request{route: route{endpoint: endpointBlob}})
			if p.status != c.status || codeOf(p.body) != "UNAVAILABLE" {
				t.Fatalf("%d %s, want %d", p.status, p.body, c.status)
			}
		})
	}
}

func TestLackOfDescriptorsIsThisNodesFault(t *testing.T) {
	for name, err := range map[string]error{
		"dial": &origin.Error{Err: os.NewSyscallError("socket", syscall.EMFILE)},
		"file": &os.PathError{Op: "open", Err: syscall.ENFILE},
	} {
		p := problemOf(err, request{route: route{endpoint: endpointBlob}})
		retryable := p.status == http.StatusServiceUnavailable && p.header.Get("Retry-After") != ""
		if !retryable || p.registryDown || !strings.Contains(string(p.body), "this node has too many open files") {
			t.Errorf("%s: %d %v %s", name, p.status, p.header, p.body)
		}
	}
}

// TestRegistryRefusalsReachTheClient checks how the registry's refusals reach the client.
func TestRegistryRefusalsReachTheClient(t *testing.T) {
	challenge := http.Header{"Www-Authenticate": {`Bearer realm="https://a.example/t"`, `Basic realm="x"`}}
	for _, c := range []struct {
		name   string
		err    fakeError
		e      endpoint
		status int
		code   string
		retry  string // Retry-After; that of a 429 may be too long for the client
	}{
		{"401 with challenge", fakeError{status: 401, header: challenge}, endpointManifest, 401, "UNAUTHORIZED", ""},
		{"401 with body", fakeError{status: 401, header: challenge, body: string(errorBody("UNAUTHORIZED", "token expired"))}, endpointBlob, 401, "UNAUTHORIZED", ""},
		{"403", fakeError{status: 403}, endpointBlob, 403, "DENIED", ""},
		{"404 manifest", fakeError{status: 404}, endpointManifest, 404, "MANIFEST_UNKNOWN", ""},
		{"404 blob", fakeError{status: 404, body: "<html>"}, endpointBlob, 404, "BLOB_UNKNOWN", ""},
		{"404 tags", fakeError{status: 404, body: `{"errors":[]}`}, endpointTags, 404, "NAME_UNKNOWN", ""},
		{"404 referrers", fakeError{status: 404, body: "404 page not found"}, endpointReferrers, 404, "MANIFEST_UNKNOWN", ""},
		{"404 keeps the origin's code", fakeError{status: 404, body: string(errorBody("NAME_UNKNOWN", "x"))}, endpointManifest, 404, "NAME_UNKNOWN", ""},
		{"400", fakeError{status: 400}, endpointManifest, 400, "UNSUPPORTED", ""},
		{"429", fakeError{status: 429, header: http.Header{"Retry-After": {"17"}}}, endpointManifest, 429, "TOOMANYREQUESTS", "1"},
		{"429 without Retry-After", fakeError{status: 429}, endpointBlob, 429, "TOOMANYREQUESTS", "1"},
		{"500", fakeError{status: 500}, endpointBlob, 502, "UNAVAILABLE", ""},
		{"502", fakeError{status: 502}, endpointBlob, 502, "UNAVAILABLE", ""},
		{"503", fakeError{status: 503, header: http.Header{"Retry-After": {"3"}}}, endpointBlob, 503, "UNAVAILABLE", "3"},
		{"503 for long", fakeError{status: 503, header: http.Header{"Retry-After": {"120"}}}, endpointManifest, 503, "UNAVAILABLE", "120"},
		{"503 keeps the origin's code", fakeError{status: 503, body: string(errorBody("MAINTENANCE", "x"))}, endpointTags, 503, "MAINTENANCE", "1"},
		{"504", fakeError{status: 504}, endpointBlob, 504, "UNAVAILABLE", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				w.origin.down = &c.err
				target := map[endpoint]string{
					endpointManifest: "manifests/latest", endpointBlob: "blobs/" + someSHA256,
					endpointTags: "tags/list", endpointReferrers: "referrers/" + someSHA256,
				}[c.e]
				rec := w.do("GET", "/v2/h.example/a/"+target, "Authorization", noLogin)
				wantStatus(t, rec, c.status)
				if codeOf(rec.Body.Bytes()) != c.code || rec.Header().Get("Content-Type") != "application/json" || rec.Header().Get("Retry-After") != c.retry {
					t.Fatalf("%v %s", rec.Header(), rec.Body)
				}
				if rec = w.do("HEAD", "/v2/h.example/a/"+target, "Authorization", noLogin); rec.Code != c.status || rec.Body.Len() != 0 {
					t.Fatalf("HEAD: %d with %d bytes", rec.Code, rec.Body.Len())
				}
			})
		})
	}
}

// TestErrorsSayWhatToDo: an error names the registry, what it was asked for, and what to do.
func TestErrorsSayWhatToDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			err    fakeError
			target string
			want   []string
		}{
			{fakeError{status: 401}, "manifests/latest", []string{"h.example, manifest latest of team/app: ", "log in for the mirror's name"}},
			{fakeError{status: 403}, "tags/list", []string{"h.example, tags of team/app: ", "ask whoever runs it"}},
			{fakeError{status: 429}, "manifests/latest", []string{"h.example, manifest latest of team/app: ", "log in, or try again later"}},
			{fakeError{}, "blobs/" + someSHA256, []string{"h.example, blob " + someSHA256 + " of team/app: ", "meshd doctor"}},
			{fakeError{status: 504}, "referrers/" + someSHA256, []string{"h.example, referrers " + someSHA256 + " of team/app: ", "meshd doctor"}},
		} {
			w := newWorld(t, Config{})
			w.origin.down = &c.err
			body := w.do("GET", appPath+c.target, "Authorization", noLogin).Body.String()
			for _, want := range c.want {
				if !strings.Contains(body, want) {
					t.Errorf("%d: %s lacks %q", c.err.status, body, want)
				}
			}
		}
	})
}

// TestBadRequests checks that invalid requests get a 4xx with an OCI error body.
func TestBadRequests(t *testing.T) {
	w := newWorld(t, Config{})
	for _, c := range []struct {
		name, method, target string
		status               int
		code                 string
	}{
		{"root", "GET", "/", 404, "UNSUPPORTED"},
		{"catalog", "GET", "/v2/_catalog", 404, "UNSUPPORTED"},
		{"bad name", "GET", "/v2/UPPER/manifests/latest", 400, "NAME_INVALID"},
		{"traversal", "GET", "/v2/../../etc/manifests/latest", 400, "NAME_INVALID"},
		{"escaped traversal", "GET", "/v2/%2e%2e/%2e%2e/etc/manifests/latest", 400, "NAME_INVALID"},
		{"escaped slash", "GET", "/v2/a%2Fb/manifests/latest", 400, "NAME_INVALID"},
		{"bad tag", "GET", "/v2/a/manifests/.x", 404, "MANIFEST_UNKNOWN"},
		{"short digest", "GET", "/v2/a/blobs/sha256:1234", 400, "DIGEST_INVALID"},
		{"upper case digest", "HEAD", "/v2/a/blobs/sha256:6C3C624B58DBBCD3C0DD82B4C53F04194D1247C6EEBDAAB7C610CF7D66709B3B", 400, ""},
		{"bad ns", "GET", "/v2/a/manifests/latest?ns=http://evil", 400, "NAME_INVALID"},
		{"two ns", "GET", "/v2/a/manifests/latest?ns=a.b&ns=c.d", 400, "NAME_INVALID"},
		{"bad query", "GET", "/v2/a/manifests/latest?ns=a.b;x", 400, "NAME_INVALID"},
		{"absolute", "GET", "http://evil.example/v2/a/manifests/latest", 404, "UNSUPPORTED"},
		{"push of a blob by digest", "PUT", "/v2/a/blobs/" + someSHA256, 405, "UNSUPPORTED"},
		{"push of a tag list", "POST", "/v2/a/tags/list", 405, "UNSUPPORTED"},
		{"beginning of an upload by GET", "GET", "/v2/a/blobs/uploads/", 405, "UNSUPPORTED"},
		{"upload with an odd name", "PATCH", "/v2/a/blobs/uploads/..", 404, "BLOB_UPLOAD_UNKNOWN"},
		{"upload that was not begun here", "PATCH", "/v2/a/blobs/uploads/meshd-upload.AAAA", 404, "BLOB_UPLOAD_UNKNOWN"},
		{"options", "OPTIONS", "/v2/", 405, "UNSUPPORTED"},
		{"unknown verb", "BREW", "/v2/", 405, "UNSUPPORTED"},
	} {
		t.Run(c.name, func(t *testing.T) {
			rec := w.do(c.method, c.target)
			wantStatus(t, rec, c.status)
			if codeOf(rec.Body.Bytes()) != c.code {
				t.Fatalf("body %s", rec.Body)
			}
			if allow := rec.Header().Get("Allow"); rec.Code == 405 && (allow == "" || strings.Contains(allow, c.method)) {
				t.Fatalf("Allow %q", allow)
			}
		})
	}
	if do, heads := w.origin.asked(); do+heads+len(w.origin.pushes) != 0 {
		t.Fatalf("the origin was asked %d times", do+heads)
	}
}

package hub

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

const (
	maxAnswer    = 32 << 20 // bytes of an answer that is read here
	maxErrorBody = 64 << 10
	maxRedirects = 5
)

// askTimeout is how long the hub may take for an answer about one file. Clients wait 10 s for the answer to a
// HEAD, and then once 60 s.
const askTimeout = 30 * time.Second

// client sends requests to the hub. It follows redirects within the hub, which the hub sends for
// small files and for a renamed repository. It returns redirects to other hosts to its caller.
type client struct {
	base *url.URL // without a slash at its end
	http http.Client
}

func newClient(at *url.URL, transport http.RoundTripper) client {
	base := *at
	base.Path, base.RawPath, base.RawQuery, base.Fragment = strings.TrimRight(base.Path, "/"), "", "", ""
	return client{&base, http.Client{Transport: transport, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		switch to := next.URL; {
		case to.Scheme != base.Scheme || to.Host != base.Host || to.User != nil:
			return http.ErrUseLastResponse
		case next.Method == http.MethodHead && next.Response.Header.Get("X-Linked-Size") != "":
			return http.ErrUseLastResponse // this response already describes the file
		case len(via) >= maxRedirects:
			return fmt.Errorf("%w: more than %d redirects", errAnswer, maxRedirects)
		}
		return nil
	}}}
}

// ask sends a request without a body. path may have a query. If the status is 400 or more, the
// error is an *answer.
func (c client) ask(ctx context.Context, method, path, authorization string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.base.String()+path, nil)
	if err != nil {
		return nil, errors.New("invalid path")
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	return c.do(req)
}

// do is like ask, for any request.
func (c client) do(req *http.Request) (*http.Response, error) {
	if req.UserAgent() == "" {
		req.Header.Set("User-Agent", "meshd")
	}
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := c.http.Do(req)
	switch {
	case errors.Is(err, errAnswer):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("hub unavailable: %w", err)
	case resp.StatusCode >= 400:
		return nil, readRefusal(resp)
	}
	return resp, nil
}

// redirected returns the path and query at which the hub has served a file after a redirect. It
// returns "" if there was no redirect, or if the file was not there.
func (c client) redirected(resp *http.Response) string {
	if resp.Request.Response == nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return strings.TrimPrefix(resp.Request.URL.RequestURI(), c.base.EscapedPath())
}

// header returns a header from the last response in a chain of redirects that has it. Redirects
// within the hub carry some of the headers.
func header(resp *http.Response, name string) string {
	for ; resp != nil; resp = resp.Request.Response {
		if v := resp.Header.Get(name); v != "" {
			return v
		}
	}
	return ""
}

// answer is a response of the hub, or one that this node makes in its place. With a status of 400
// or more it is an error.
type answer struct {
	status int
	header http.Header
	body   []byte
}

func readRefusal(resp *http.Response) *answer {
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBody)) // what has arrived says enough
	return &answer{status: resp.StatusCode, header: kept(resp.Header), body: bytes.Clone(body)}
}

// HTTP implements oci.OriginError.
func (a *answer) HTTP() (status int, header http.Header, body []byte) {
	return a.status, a.header, a.body
}

// kept returns the headers of a refusal that clients act upon.
func kept(from http.Header) http.Header {
	h := make(http.Header)
	for name, values := range from {
		if strings.HasPrefix(name, "X-Error-") || strings.HasPrefix(name, "Ratelimit") || name == "Content-Type" || name == "Retry-After" || name == "X-Repo-Commit" || name == "X-Request-Id" {
			h[name] = values
		}
	}
	return h
}

// Is implements the method for errors.Is. For a preheat, each lasting refusal is oci.ErrDenied: the
// hub does not say whether a repository is missing or private.
func (a *answer) Is(target error) bool {
	switch target {
	case names.ErrNoFile:
		return a.header.Get("X-Error-Code") == "EntryNotFound"
	case oci.ErrBadCredentials:
		return a.status == http.StatusUnauthorized && a.header.Get("X-Error-Message") == invalidToken
	}
	return target == oci.ErrDenied && !a.temporary()
}

func (a *answer) Error() string {
	return fmt.Sprintf("the hub refuses: %d %s", a.status, cmp.Or(a.header.Get("X-Error-Code"), http.StatusText(a.status)))
}

// lacks reports whether the client may read the repository, which lacks the file or revision.
func (a *answer) lacks() bool {
	code := a.header.Get("X-Error-Code")
	return code == "EntryNotFound" || code == "RevisionNotFound"
}

// denies reports whether the client may not read the repository. For some clients the hub says so with
// a 404.
func (a *answer) denies() bool {
	return a.status == http.StatusUnauthorized || a.status == http.StatusForbidden || a.header.Get("X-Error-Code") == "RepoNotFound"
}

// temporary reports whether a refusal says nothing about the request, because the hub is away or busy.
func (a *answer) temporary() bool {
	return a.status == http.StatusTooManyRequests || a.status == http.StatusRequestTimeout || a.status >= 500
}

// write sends the answer to a client.
func (a *answer) write(w http.ResponseWriter, asked *http.Request) {
	for name, values := range a.header {
		w.Header()[name] = values
	}
	// The hub does not say whether a repository is private or missing. The Python client
	// understands a bare 401 only from an https URL. From any other URL it needs this header.
	if a.status == http.StatusUnauthorized && a.header.Get("X-Error-Code") == "" && a.header.Get("X-Error-Message") != invalidToken {
		w.Header().Set("X-Error-Code", "RepoNotFound")
	}
	if len(a.body) > 0 {
		w.Header().Set("Content-Length", strconv.Itoa(len(a.body)))
	}
	w.WriteHeader(repeatable(asked, a.status))
	if asked.Method != http.MethodHead {
		_, _ = w.Write(a.body) // the client may have left
	}
}

// invalidToken is the hub's message about a token that it does not know.
const invalidToken = "Invalid credentials in Authorization header"

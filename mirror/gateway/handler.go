package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/mirror/send"
)

var log = logging.Logger("meshd/gateway")

// Prefix begins the path of every request for a file.
const Prefix = "/mesh/"

// Headers between the node and its clients.
const (
	DigestHeader = "Meshd-Digest"
	FilterHeader = "Meshd-Filter"
	ErrorHeader  = "Meshd-Error"
)

// Config sets the limits of a Handler. Zero values mean the defaults.
type Config struct {
	// MaxRequests is how many requests for one file are answered at once. A server may have one
	// and a half times as many, and all together four times as many. Default 64.
	MaxRequests int
	// OpenTimeout is the longest wait for the origin's answer about a file, and for the first byte
	// of a file of known length. Default 60 s, because origins may be slow.
	OpenTimeout time.Duration
	// WriteTimeout is how long a client may take to accept 1 MiB. Default 15 min, because some
	// clients process a file while they read it.
	WriteTimeout time.Duration
	// HeaderTimeout is how long a client waits for the header of a file of known length. After
	// that it gets the header without a first byte, and a later failure can only cut the
	// connection. Default 0: the header goes out with the first byte.
	HeaderTimeout time.Duration
}

// Handler answers requests for files.
type Handler struct {
	cfg   Config
	files Files
	slots *share.Slots // by server and file
}

// New returns a handler that serves files.
func New(cfg Config, files Files) *Handler {
	cfg.MaxRequests = cmp.Or(cfg.MaxRequests, 64)
	cfg.OpenTimeout = cmp.Or(cfg.OpenTimeout, time.Minute)
	cfg.WriteTimeout = cmp.Or(cfg.WriteTimeout, 15*time.Minute)
	return &Handler{cfg: cfg, files: files, slots: share.New(4*cfg.MaxRequests, 3*cfg.MaxRequests/2, cfg.MaxRequests)}
}

// Match reports whether a request is for the gateway: its path begins with Prefix, and it is no
// proxy request.
func Match(r *http.Request) bool {
	return r.URL.Host == "" && r.Method != http.MethodConnect && strings.HasPrefix(r.RequestURI, Prefix)
}

// ServeHTTP implements http.Handler for requests that Match.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	switch {
	case !localHost(r.Host):
		h.fail(w, r, problem(Refused, http.StatusForbidden, "this host name is not served: use an IP address or localhost"))
	case http.NewCrossOriginProtection().Check(asPost(r)) != nil:
		h.fail(w, r, problem(Refused, http.StatusForbidden, "cross-site requests are refused"))
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		h.fail(w, r, problem(BadRequest, http.StatusMethodNotAllowed, "GET and HEAD only"))
	default:
		q, err := parseRequest(r)
		if err != nil {
			h.fail(w, r, err)
			return
		}
		h.Serve(w, r, q)
	}
}

// asPost returns the request as a POST for the cross-origin check, which allows every GET. Here a
// GET makes the node send requests to other hosts.
func asPost(r *http.Request) *http.Request {
	post := *r
	post.Method = http.MethodPost
	return &post
}

// localHost reports whether a Host header is an IP address or localhost. A web page may have made
// any other name resolve to this host (DNS rebinding).
func localHost(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	return strings.EqualFold(host, "localhost") || net.ParseIP(host) != nil
}

// localHeaders are the request headers that do not go to the origin: those of the connection,
// those that the gateway handles itself, and those with details of the client that the origin does
// not need.
var localHeaders = map[string]bool{
	"Accept": true, "Accept-Encoding": true, "Accept-Language": true, "Connection": true, "Content-Length": true, "Content-Type": true,
	"Expect": true, "Host": true, "If-Match": true, "If-Modified-Since": true, "If-None-Match": true, "If-Range": true,
	"If-Unmodified-Since": true, "Keep-Alive": true, "Origin": true, "Priority": true, "Proxy-Authorization": true, "Proxy-Connection": true,
	"Range": true, "Referer": true, "Te": true, "Trailer": true, "Transfer-Encoding": true, "Upgrade": true,
	"Upgrade-Insecure-Requests": true, "User-Agent": true, "Via": true, "X-Forwarded-For": true, "Cache-Control": true, "Pragma": true,
	DigestHeader: true, FilterHeader: true, WaitHeader: true,
}

// Forwards reports whether the gateway always sends a request header on to the origin.
func Forwards(name string) bool { return !localHeaders[name] && !strings.HasPrefix(name, "Sec-") }

// preferences returns the local headers by which an origin may choose the content. Most clients
// send them unasked, so they must not keep clients from sharing other files.
func preferences(from http.Header) http.Header {
	h := http.Header{}
	for _, name := range []string{"Accept", "Accept-Language", "Origin", "Referer", "User-Agent"} {
		if value := from.Get(name); value != "" && value != "*/*" {
			h[name] = from[name]
		}
	}
	return h
}

// parseRequest returns the file that an HTTP request asks for.
func parseRequest(r *http.Request) (Request, error) {
	q := Request{URL: strings.TrimPrefix(r.RequestURI, Prefix), Header: http.Header{}, Listed: true, Digest: r.Header.Get(DigestHeader)}
	q.Preferences = preferences(r.Header)
	// Some clients clean the path and leave one slash of two.
	for _, scheme := range []string{"http:/", "https:/"} {
		if rest, ok := strings.CutPrefix(q.URL, scheme); ok && !strings.HasPrefix(rest, "/") {
			q.URL = scheme + "/" + rest
		}
	}
	if filter := r.Header.Get(FilterHeader); filter != "" {
		q.Filter = strings.Split(filter, ",")
	}
	for name, values := range r.Header {
		if Forwards(name) {
			q.Header[name] = values
		}
	}
	if r.ContentLength != 0 {
		return q, problem(BadRequest, http.StatusBadRequest, "unexpected request body")
	}
	return q, nil
}

// Serve answers with the file q, or with an error. It takes the range and the conditions from r.
func (h *Handler) Serve(w http.ResponseWriter, r *http.Request, q Request) {
	release, ok := h.slots.Try(serverAndPath(q.URL))
	if !ok {
		h.fail(w, r, ErrBusy)
		return
	}
	defer release()
	q.Extent = extentOf(r)
	q.Conditions = r.Header.Clone()
	maps.DeleteFunc(q.Conditions, func(name string, _ []string) bool { return name != "Range" && !strings.HasPrefix(name, "If-") })
	err := h.serve(w, r, func(ctx context.Context) (File, error) { return h.files.Stat(ctx, q) })
	if err != nil {
		h.fail(w, r, err)
	}
}

// extentOf returns how much of a file r asks for.
func extentOf(r *http.Request) Extent {
	switch wanted := r.Header.Get("Range"); {
	case r.Method == http.MethodHead:
		return HeaderOnly
	case wanted == "", wanted == "bytes=0-":
		return Whole
	case strings.HasPrefix(wanted, "bytes=0-") && wanted != "bytes=0-0":
		return FirstPart
	}
	return Part
}

// serverAndPath returns the keys of a file's slots. Files.Stat refuses invalid URLs.
func serverAndPath(file string) (server, path string) {
	u, err := url.Parse(file)
	if err != nil {
		return "", ""
	}
	return strings.ToLower(u.Host), u.Path
}

// ServeFile answers with a file that the caller has found. It takes the range and the conditions
// from r, and adds to the headers that the caller has set. If it returns an error, the caller has
// to answer. The caller also limits how many files it serves at once.
func (h *Handler) ServeFile(w http.ResponseWriter, r *http.Request, f File) error {
	return h.serve(w, r, func(context.Context) (File, error) { return f, nil })
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request, stat func(context.Context) (File, error)) error {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	_ = control.SetWriteDeadline(time.Time{})
	ctx, cancel := context.WithTimeout(r.Context(), h.cfg.OpenTimeout)
	defer cancel()
	for tries := 1; ; tries++ {
		f, err := stat(ctx)
		if err != nil {
			return err
		}
		err = h.serveVersion(ctx, w, r, f)
		if !errors.Is(err, errChangedEarly) || tries == maxVersions {
			return err
		}
	}
}

// maxVersions is how many versions of a file are opened for one request. If a file changes before
// its first byte is sent, the client can have the new version.
const maxVersions = 4

// errChangedEarly means that a file has changed before anything was sent.
var errChangedEarly = errors.New("changed before the first byte")

// serveVersion answers with a version of a file. ctx bounds the wait for Open.
func (h *Handler) serveVersion(ctx context.Context, w http.ResponseWriter, r *http.Request, f File) error {
	info := f.Info()
	if want := r.Header.Get("If-Match"); want != "" && !send.Names([]string{want}, info.Tag) {
		return problem(Changed, http.StatusPreconditionFailed, "the file has changed")
	}
	if info.Size < 0 { // some node may have to read all of it first: File.Open bounds that wait itself
		ctx = r.Context()
	}
	stop := h.reportWaiting(w, r, f)
	defer stop()
	var sent int64
	header := http.Header{}
	describe(header, info.Header)
	if info.Digest != "" {
		header.Set(DigestHeader, info.Digest)
	}
	answer := send.Answer{
		Tag: info.Tag, Size: info.Size, Header: header,
		Open: func(off, n int64) (send.Content, error) {
			c, err := f.Open(ctx, off, n)
			// With a HeaderTimeout, the header may be on its way already.
			if d, ok := c.(Described); ok && err == nil && h.cfg.HeaderTimeout == 0 && d.Header() != nil {
				describe(header, d.Header())
			}
			return c, err
		},
		WriteTimeout: h.cfg.WriteTimeout, HeaderTimeout: h.cfg.HeaderTimeout,
		Begin: stop,
		Sent:  func(n int64) { sent += n },
		Cut:   func(err error) { log.Infow("file aborted", "bytes", sent, "err", err) },
	}
	err := answer.Send(w, r)
	var e *Error
	switch {
	case errors.Is(err, byterange.ErrPastEnd):
		return problem(BadRequest, http.StatusRequestedRangeNotSatisfiable, "the range lies past the end of the file")
	case errors.As(err, &e) && e.Code == Changed:
		return fmt.Errorf("%w: %w", errChangedEarly, err)
	}
	return err
}

// describe replaces the headers in response with those of a file.
func describe(response, file http.Header) {
	clear(response)
	maps.Copy(response, file)
	response.Set("Content-Type", cmp.Or(file.Get("Content-Type"), "application/octet-stream"))
}

func problem(c Code, status int, text string) *Error {
	return &Error{Code: c, Status: status, Err: errors.New(text)}
}

// fail answers with an error. If the client has left, it ends the connection.
func (h *Handler) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil {
		panic(http.ErrAbortHandler)
	}
	var e *Error
	switch {
	case openfiles.Exhausted(err):
		log.Warnw("file not served", "err", err)
		e = ErrOutOfFiles
	case errors.As(err, &e):
	case errors.Is(err, context.DeadlineExceeded):
		e = problem(Timeout, http.StatusGatewayTimeout, "no data within "+h.cfg.OpenTimeout.String())
	default:
		log.Errorw("file not served", "err", err)
		e = problem(Unreachable, http.StatusBadGateway, "internal error: see the node's log")
	}
	hd := w.Header()
	hd.Set(ErrorHeader, string(e.Code))
	hd.Set("Content-Type", "text/plain; charset=utf-8")
	hd.Set("Cache-Control", "no-store")
	if e.RetryAfter > 0 {
		hd.Set("Retry-After", strconv.Itoa(int((e.RetryAfter+time.Second-1)/time.Second)))
	}
	w.WriteHeader(e.Status)
	if r.Method != http.MethodHead {
		fmt.Fprintf(w, "meshd: %v\n", e.Err)
	}
}

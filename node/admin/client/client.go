package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/internal/retryafter"
	"github.com/meshd-project/meshd/internal/textfile"
	"github.com/meshd-project/meshd/node/admin"
)

// Limits of a request.
const (
	timeout   = 15 * time.Second // if ctx has no deadline; a check by the node takes up to 8 s
	maxAnswer = 64 << 20         // bytes
	maxSecret = 64 << 10         // bytes of a file with a token
)

// Config says how to reach a node.
type Config struct {
	// Addr is HOST:PORT, https://HOST:PORT or unix:PATH. The node needs a certificate of an
	// authority unless HOST is loopback, and always with https or CA.
	Addr string
	// TokenFile is the file with the token. "": try OwnToken.
	TokenFile string
	// OwnToken is the file with the token that a node on this host has made for itself. It may be
	// missing or unreadable.
	OwnToken string
	// ExpectOwn means that OwnToken, if it can be read, is the token of the node at Addr. Otherwise
	// that is only a guess, and the client reads from another listener too.
	ExpectOwn bool
	// CA is a PEM file with authorities for the node's certificate. "": those of the system.
	CA string
}

// addressKind says how a client knows who listens at the address.
type addressKind int

const (
	// loopback is a port that any user can take. The node proves that it has the token.
	loopback addressKind = iota
	// socket is like loopback, but the node may accept changes without a token.
	socket
	// certified is an address with the operator's certificate, which an authority has signed.
	certified
)

// Client sends requests to one node.
type Client struct {
	addr      string // as in Config
	host      string // in URLs
	kind      addressKind
	token     string
	onlyNode  bool            // the token is no guess, so a listener without it gets no request
	hint      string          // what the user should do if the node answers with 401
	transport *http.Transport // has no TLSClientConfig if no listener can prove who it is
}

// New returns a client. It does not connect yet.
func New(c Config) (*Client, error) {
	t := &http.Transport{DisableCompression: true, IdleConnTimeout: time.Second, MaxIdleConnsPerHost: 1}
	cl := &Client{addr: c.Addr, hint: "give --admin-token-file", transport: t}
	if path, ok := strings.CutPrefix(c.Addr, "unix:"); ok {
		cl.host = "localhost"
		cl.kind = socket
		t.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "unix", path)
		}
	} else {
		addr, secure := strings.CutPrefix(c.Addr, "https://")
		host, _, err := net.SplitHostPort(addr)
		if u, bad := url.Parse("http://" + addr); err != nil || bad != nil || u.Host != addr {
			return nil, errors.New("--admin-addr is not HOST:PORT, https://HOST:PORT or unix:PATH")
		}
		cl.host = addr
		here := host == "localhost" || net.ParseIP(host).IsLoopback()
		if !here || secure || c.CA != "" {
			cl.kind = certified
		}
		if !here {
			c.OwnToken = "" // a node on the network always has the operator's token
		}
	}
	err := cl.findToken(c)
	cl.onlyNode = cl.token != "" && (c.TokenFile != "" || c.ExpectOwn)
	switch {
	case err != nil:
	case cl.kind == certified:
		t.TLSClientConfig, err = tlsConfig(c.CA)
	case cl.token != "":
		t.TLSClientConfig, err = trustToken(cl.token)
	}
	return cl, err
}

// findToken reads the configured token, or else the node's own if this user can read it.
func (c *Client) findToken(cfg Config) error {
	if cfg.TokenFile != "" {
		text, err := textfile.Read(cfg.TokenFile, maxSecret)
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("--admin-token-file: %w: %s", err, useSudo)
		}
		if err != nil {
			return fmt.Errorf("--admin-token-file: %w", err)
		}
		c.token = strings.TrimSpace(string(text))
		c.hint = "wrong token in " + cfg.TokenFile
		return nil
	}
	if cfg.OwnToken == "" {
		return nil
	}
	text, err := textfile.Read(cfg.OwnToken, maxSecret)
	if err == nil {
		c.token = strings.TrimSpace(string(text))
	}
	c.hint = ownTokenHint(cfg.OwnToken, err, os.Geteuid() == 0)
	return nil
}

// useSudo is the advice for a user who lacks a permission.
const useSudo = "run this command with sudo"

// ownTokenHint says what to do if the node refuses the token at path. err is the error of reading it.
// Only root is told the path: that of other users is in their home directory, which the service
// never uses.
func ownTokenHint(path string, err error, isRoot bool) string {
	const give = "give the node's --data-dir or --admin-token-file"
	switch {
	case !isRoot:
		return useSudo + " (or " + give + ")"
	case err != nil:
		return fmt.Sprintf("%v: %s", err, give)
	}
	return path + " belongs to another node: " + give
}

func tlsConfig(ca string) (*tls.Config, error) {
	if ca == "" {
		return &tls.Config{MinVersion: tls.VersionTLS12}, nil
	}
	raw, err := os.ReadFile(ca)
	if err != nil {
		return nil, fmt.Errorf("--admin-ca: %w", err)
	}
	certs, err := textfile.Certificates(raw)
	if err != nil {
		return nil, fmt.Errorf("--admin-ca: %s: %w", ca, err)
	}
	roots := x509.NewCertPool()
	for _, c := range certs {
		roots.AddCert(c)
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}, nil
}

// Get returns the answer to a GET request.
func (c *Client) Get(ctx context.Context, path string) ([]byte, error) {
	return c.do(ctx, http.MethodGet, path, nil)
}

// Do sends a request and decodes the JSON answer into out, unless out is nil. The body of the
// request is the parameter in as JSON, or empty if in is nil.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) error {
	answer, err := c.do(ctx, method, path, in)
	if err != nil || out == nil {
		return err
	}
	if err := json.Unmarshal(answer, out); err != nil {
		return fmt.Errorf("answer to %s %s: %w", method, path, err)
	}
	return nil
}

func (c *Client) do(ctx context.Context, method, path string, in any) ([]byte, error) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	resp, err := c.send(ctx, method, path, in, nil)
	if err != nil {
		return nil, explainConnError(c.addr, err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	case len(answer) > maxAnswer:
		return nil, fmt.Errorf("%s %s: more than %d bytes", method, path, maxAnswer)
	case resp.StatusCode/100 != 2:
		return nil, c.apiError(resp, answer)
	}
	return answer, nil
}

// Stream sends a POST request with the parameter in as its JSON body. It returns the response,
// whatever its status, before the body has arrived. The caller closes the body. Only ctx limits
// the time.
func (c *Client) Stream(ctx context.Context, path string, in any, header http.Header) (*http.Response, error) {
	return c.send(ctx, http.MethodPost, path, in, header)
}

// apiError turns an error response of the node into an *admin.Error. For a 401 it says which token
// to give.
func (c *Client) apiError(resp *http.Response, body []byte) error {
	var told admin.ErrorBody
	if json.Unmarshal(body, &told) != nil || told.Error == "" {
		told.Error = resp.Status
	}
	if resp.StatusCode == http.StatusUnauthorized {
		told.Error = "the node wants its admin token: " + c.hint
		if c.kind != certified && c.token != "" {
			told.Error += ". If the token is right, another program has the node's address, or the node needs a restart after an upgrade"
		}
	}
	e := admin.Errorf(resp.StatusCode, "%s", told.Error)
	e.RetryAfter = retryafter.Parse(resp.Header.Get("Retry-After"), time.Now())
	return e
}

func withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, has := ctx.Deadline(); has {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// NoNodeError means that nothing listens at the admin address.
type NoNodeError struct{ Addr string }

func (*NoNodeError) Error() string {
	return "nothing listens there: meshd is not running, or has another --admin-addr (`sudo meshd doctor` checks that)"
}

// explainConnError returns an error that says what the user should do, if it knows the cause of a
// failed connection, and otherwise err itself.
func explainConnError(addr string, err error) error {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		return &NoNodeError{addr}
	case errors.Is(err, syscall.EACCES):
		return errors.New("no permission to open the socket: " + useSudo)
	}
	return err
}

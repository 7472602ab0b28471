package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/meshd-project/meshd/node/admin"
)

// errUnproven means that a listener has not proven that it has the client's token. It may be
// another node, or any user's program that has taken the address of a stopped node.
var errUnproven = errors.New("the listener has not proven that it has this admin token")

// trustToken returns a TLS configuration that accepts only a server which has the token.
func trustToken(token string) (*tls.Config, error) {
	cert, err := admin.Certificate(token)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots, ServerName: admin.ServerName}, nil
}

// RoundTrip sends a request to the node with the token, whichever host its URL names. It is the only
// place that sends the token, and always uses TLS. So the listener has proven who it is on the same
// connection, before it gets any byte of the request.
func (c *Client) RoundTrip(r *http.Request) (*http.Response, error) {
	if c.transport.TLSClientConfig == nil {
		return nil, errUnproven
	}
	r = r.Clone(r.Context())
	r.URL.Scheme = "https"
	r.URL.Host = c.host
	r.Host = c.host
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.transport.RoundTrip(r)
	_, hasOtherCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, lacksTLS := errors.AsType[tls.RecordHeaderError](err)
	if c.kind != certified && (hasOtherCertificate || lacksTLS) {
		return nil, errUnproven
	}
	return resp, err
}

// send sends a request with the token, or else as far as it can be sent without.
func (c *Client) send(ctx context.Context, method, path string, in any, header http.Header) (*http.Response, error) {
	req, err := c.newRequest(ctx, method, path, in, header)
	if err != nil {
		return nil, err
	}
	resp, err := c.RoundTrip(req)
	if !errors.Is(err, errUnproven) {
		return resp, err
	}
	// A node would refuse a change at its port, and the body may have a password.
	isHopeless := c.kind == loopback && method != http.MethodGet
	if c.onlyNode || isHopeless {
		return c.refusal(ctx)
	}
	req, err = c.newRequest(ctx, method, path, in, header)
	if err != nil {
		return nil, err
	}
	return c.transport.RoundTrip(req)
}

// refusal returns the node's response to a request without the token, if anything listens.
func (c *Client) refusal(ctx context.Context) (*http.Response, error) {
	req, err := c.newRequest(ctx, http.MethodHead, "/healthz", nil, nil)
	if err != nil {
		return nil, err
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	_ = resp.Body.Close()
	return &http.Response{StatusCode: http.StatusUnauthorized, Status: "401 Unauthorized", Header: http.Header{}, Body: http.NoBody}, nil
}

// newRequest returns a plain HTTP request without the token. Its body is in as JSON, unless in is
// nil.
func (c *Client) newRequest(ctx context.Context, method, path string, in any, header http.Header) (*http.Request, error) {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return nil, fmt.Errorf("%s %s: %w", method, path, err)
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.host+path, &body)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	if in != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	return req, nil
}

// CheckToken returns an error unless the listener is proven to be the node, and accepts the token.
func (c *Client) CheckToken(ctx context.Context) error {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	req, err := c.newRequest(ctx, http.MethodHead, "/healthz", nil, nil)
	if err != nil {
		return err
	}
	resp, err := c.RoundTrip(req)
	if errors.Is(err, errUnproven) {
		resp, err = c.refusal(ctx)
	}
	if err != nil {
		return explainConnError(c.addr, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return c.apiError(resp, nil)
	}
	return nil
}

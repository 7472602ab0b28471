package origin

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/internal/sleep"
)

// Answers reports whether a registry is reached at its own first address: /v2/ answers with a
// challenge, or with success and no web page. It asks without credentials. If this node has no file
// descriptor for the request, the registry counts as reached.
func (c *Client) Answers(ctx context.Context, registry string) bool {
	ep, err := c.endpoint(registry)
	return err == nil && c.answers(ctx, c.withHostAccess(ep))
}

func (c *Client) answers(ctx context.Context, ep *endpoint) bool {
	err := c.ping(ctx, ep)
	return err == nil || openfiles.Exhausted(err)
}

// ping requests /v2/. It returns ErrInvalid if something other than a registry responds.
func (c *Client) ping(ctx context.Context, ep *endpoint) error {
	ctx, cancel := context.WithTimeout(ctx, headerTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, (&url.URL{Scheme: ep.base.Scheme, Host: ep.base.Host, Path: apiRoot + "/"}).String(), nil)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", c.agents.choose(ctx, ep.name))
	resp, err := direct{ep}.RoundTrip(req)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	c.pulls.recognize(ep.name, resp.Header)
	if !isFromRegistry(resp) {
		return ErrInvalid
	}
	return nil
}

// isFromRegistry reports whether a response at /v2/ is a challenge, or a success and no web page.
func isFromRegistry(resp *http.Response) bool {
	return resp.Header.Get("WWW-Authenticate") != "" ||
		resp.StatusCode == http.StatusOK && !strings.HasPrefix(strings.ToLower(resp.Header.Get("Content-Type")), "text/html")
}

// leaveIfSilent probes /v2/ while a request waits, and calls leave if the probe gets no answer
// either. The request has waited for half of headerTimeout, and the first probe gets the other
// half. leave has to end ctx, and leaveIfSilent returns when ctx ends.
func (c *Client) leaveIfSilent(ctx context.Context, leave context.CancelCauseFunc, ep *endpoint) {
	for ctx.Err() == nil {
		probe, cancel := context.WithTimeout(ctx, headerTimeout/2)
		if !c.answers(probe, ep) {
			<-probe.Done() // wait the full time even if something other than the registry has responded
			leave(context.DeadlineExceeded)
		}
		cancel()
		sleep.For(ctx, resendTime)
	}
}

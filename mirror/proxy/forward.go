package proxy

import (
	"context"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"time"
)

// errIdle ends a forwarded request when no byte has passed for Config.IdleTimeout.
var errIdle = refusef(http.StatusGatewayTimeout, "no data in time")

// forwardToRegistry sends a request to the registry itself.
func (p *Proxy) forwardToRegistry(w http.ResponseWriter, r *http.Request, d decision, mirrorStatus int) {
	base, transport, err := p.origin.Direct(d.registry)
	if err != nil {
		refusalOf(d.target, err).write(w)
		return
	}
	client := url.URL{Scheme: "https", Host: r.Host} // the registry's address as the client sees it
	if r.TLS == nil {
		client.Scheme = "http"
	}
	p.send(w, r, d, &httputil.ReverseProxy{
		Transport: relay{p, d, base, client, transport, mirrorStatus},
		Rewrite: func(pr *httputil.ProxyRequest) {
			restore(pr)
			pr.Out.URL.Scheme, pr.Out.URL.Host, pr.Out.Host = base.Scheme, base.Host, base.Host
		},
		ModifyResponse: func(resp *http.Response) error {
			relocate(resp.Header, base, &client)
			return nil
		},
	})
}

// restore puts back the query and headers that ReverseProxy has removed. It removes the headers
// that ask for an upgrade to another protocol, because the limits here do not apply to an upgraded
// connection.
func restore(pr *httputil.ProxyRequest) {
	pr.Out.URL.RawQuery = pr.In.URL.RawQuery
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		if v, ok := pr.In.Header[name]; ok {
			pr.Out.Header[name] = v
		}
	}
	pr.Out.Header.Del("Upgrade")
	pr.Out.Header.Del("Connection")
}

// relocate rewrites a Location at base, the registry's configured address, so that it leads to
// client, the address that the client uses for the registry.
func relocate(h http.Header, base, client *url.URL) {
	u, err := url.Parse(h.Get("Location"))
	if err != nil || u.Host == "" || !strings.EqualFold(u.Host, base.Host) {
		return
	}
	u.Scheme, u.Host = client.Scheme, client.Host
	h.Set("Location", u.String())
}

// send lets the reverse proxy rp answer a request. If no byte passes for Config.IdleTimeout, it
// ends the request.
func (p *Proxy) send(w http.ResponseWriter, r *http.Request, d decision, rp *httputil.ReverseProxy) {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Time{}) // the mirror may have set one
	watch := &idleWatch{idle: p.cfg.IdleTimeout}
	watch.timer = time.AfterFunc(watch.idle, func() {
		cancel(errIdle)
		_ = control.SetReadDeadline(time.Now()) // ends a read from the client
		_ = control.SetWriteDeadline(time.Now().Add(p.cfg.LastTimeout))
	})
	defer watch.timer.Stop()
	rp.FlushInterval = -1
	rp.ErrorHandler = func(w http.ResponseWriter, r *http.Request, err error) {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		log.Debugw("request not forwarded", "addr", d.String(), "err", err)
		refusalOf(d.target, err).write(w)
	}
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = watchedBody{r.Body, watch}
	}
	rp.ServeHTTP(&watchedWriter{w, watch}, r)
}

// idleWatch is a timer that each byte of a request or its answer restarts. It is safe for
// concurrent use.
type idleWatch struct {
	idle  time.Duration
	timer *time.Timer
}

type watchedBody struct {
	io.ReadCloser
	*idleWatch
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.timer.Reset(b.idle)
	return n, err
}

type watchedWriter struct {
	http.ResponseWriter
	*idleWatch
}

// Unwrap is for http.ResponseController.
func (w *watchedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *watchedWriter) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p)
	w.timer.Reset(w.idle)
	return n, err
}

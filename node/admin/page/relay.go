package page

import (
	"crypto/rand"
	"crypto/subtle"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync/atomic"

	"github.com/meshd-project/meshd/node/admin"
)

// Relay serves the page to one browser, and passes its requests on to the node with the admin token.
// The browser never has that token. Its only secret is a random host name under "localhost", which
// browsers resolve to loopback by themselves.
//
// The name is worthless to whoever takes the port after the Relay. It also gives the page an origin
// that no other program has served before, and so one without foreign service workers or cached files.
type Relay struct {
	// linkHost redirects to pageHost, once. Other users can see a link in the command line of the
	// browser that opens it.
	linkHost, pageHost string
	linkUsed           atomic.Bool
	page               http.Handler
}

// NewRelay returns a Relay. node sends a request to the node, and adds the token.
func NewRelay(node http.RoundTripper) *Relay {
	api := &httputil.ReverseProxy{
		Transport: node,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.Header = http.Header{"Content-Type": r.In.Header["Content-Type"]} // others have the name
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			_ = admin.WriteJSON(w, http.StatusBadGateway, admin.ErrorBody{Error: "The node does not answer. (" + err.Error() + ")"})
		},
	}
	return &Relay{linkHost: randomHost(), pageHost: randomHost(), page: Before(api)}
}

func randomHost() string { return strings.ToLower(rand.Text()) + ".localhost" }

// Link returns the URL that opens the page once, if the Relay is served at that port.
func (l *Relay) Link(port string) string { return "http://" + net.JoinHostPort(l.linkHost, port) + "/" }

func (l *Relay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host, port, _ := net.SplitHostPort(r.Host) // the port differs from ours behind a tunnel
	is := func(secret string) bool { return subtle.ConstantTimeCompare([]byte(host), []byte(secret)) == 1 }
	switch {
	case is(l.pageHost):
		l.page.ServeHTTP(w, r)
	case is(l.linkHost) && !l.linkUsed.Swap(true):
		http.Redirect(w, r, "http://"+net.JoinHostPort(l.pageHost, port)+"/", http.StatusSeeOther)
	default:
		http.Error(w, "This link is wrong or was used before. End `meshd page`, and run it again.", http.StatusForbidden)
	}
}

package testkit

import "net/http"

// ShareNoConnections makes http.DefaultTransport open a connection for each request. A package with
// parallel tests calls it in TestMain.
//
// Closing any httptest.Server closes the idle connections of that transport. If a response has no
// body, its connection is idle before the caller gets the response. So with shared connections, the
// end of one test can break a HEAD request of another.
func ShareNoConnections() {
	http.DefaultTransport.(*http.Transport).DisableKeepAlives = true
}

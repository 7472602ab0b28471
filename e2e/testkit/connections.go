package testkit

import "net/http"

// ShareNoConnections makes http.DefaultTransport open a connection for each request. A package with
// parallel tests calls it in TestMain.
//
// Closing any httptest.Server closes the idle connections of that transport. A connection counts as
// idle just before a response without a body is delivered, so the end of one test could otherwise
// fail another test's HEAD request.
func ShareNoConnections() {
	http.DefaultTransport.(*http.Transport).DisableKeepAlives = true
}

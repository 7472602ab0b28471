// Package admin is the framework for the node's HTTP API for operators and probes: authorization,
// request bodies and errors. The routes come from its callers; see node/admin/api.
//
// # The path of a request
//
//	limitRequests  admin.go     refuses more than maxRequests at once
//	Guard.protect  guard.go     checks Host, origin and token
//	exactRoutes    admin.go     404 or 405 for all but the routes
//	Decode         json.go      in the handler: the body
//	WriteJSON      json.go      the answer
//	refuse         error.go     or the error that the handler returned
//
// handlers.go makes Handlers for common cases, and server.go the http.Server.
//
// # Authorization
//
// Unknown paths get 404, and other methods on a known path 405. A Guard decides who may send
// requests:
//
//	server listens on         reading (GET, HEAD)   writing (POST, PUT, DELETE)
//	loopback                  everybody             with token
//	loopback, token set       with token            with token
//	unix socket               everybody             everybody: the socket has mode 0600
//	unix socket, token set    with token            with token
//	network (TLS only)        with token            with token
//
// Clients send "Authorization: Bearer TOKEN", which is compared in constant time. Without the
// right token they get 401, whether or not the path exists. Writing on loopback needs a token
// because every user, and every container with the host's network, can reach the port. The node
// makes a token that only its own user can read. Handlers for reading may show more to clients
// that may write (Trusted), or refuse all others (TrustedOnly).
//
// Web pages in a browser on this host can reach loopback too. A page cannot point its own host
// name at the port, because Host must be an IP address or localhost. It cannot write without the
// token, and requests that the browser marks as cross-origin are refused with 403 even with the
// token (http.CrossOriginProtection).
//
// # Who listens
//
// While a node is stopped, any user can take its port. So a client must know the listener before
// it sends the token. Unless the operator gives a certificate, the server offers TLS beside plain
// HTTP (listener.go), with a certificate that is derived from the token (certificate.go).
//
// # Bodies and errors
//
// Answers are JSON, except for probes and metrics. The body of a request is one JSON value of at
// most MaxBody bytes, with its content type and without unknown fields (Decode). Every error
// response is {"error": TEXT} with the status of an *Error. Other errors are logged, and the
// client gets 500 without their text.
//
// Handlers run concurrently.
package admin

// Package page is the page that the admin address shows in a browser: the mesh, pulls, images and
// checks. It consists of three files without any data. Its script asks the admin API.
//
// Any user can serve a page at the address of a stopped node, so the page takes the admin token only
// over HTTPS. Elsewhere a Relay adds the token.
package page

import (
	"embed"
	"net/http"
)

//go:embed index.html page.css page.js
var files embed.FS

// policy lets the page load its own files and nothing else.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Before returns a handler that serves the files of the page, and passes all other requests to api.
// The files need no token, because a browser loads them before its user can give one.
func Before(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := map[string]string{"/": "index.html", "/page.css": "page.css", "/page.js": "page.js"}[r.URL.Path]
		if name == "" || r.Method != http.MethodGet && r.Method != http.MethodHead {
			api.ServeHTTP(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-cache") // another version after an upgrade
		http.ServeFileFS(w, r, files, name)
	})
}

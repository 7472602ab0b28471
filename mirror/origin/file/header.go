package file

import (
	"net/http"
	"slices"
	"strings"
)

var (
	// contentHeaders describe a whole file, also in the response to a range. Checksums of one
	// response, such as Content-MD5, are not among them.
	contentHeaders = []string{
		"Content-Disposition", "Content-Encoding", "Content-Language", "Content-Type", "Last-Modified", "Repr-Digest",
	}
	// metadataPrefixes begin the headers in which buckets send what was uploaded with a file.
	metadataPrefixes = []string{"X-Amz-Meta-", "X-Goog-Meta-", "X-Ms-Meta-"}
	// cacheHeaders hold only for the URL that sent them, and not for a URL that redirects there.
	cacheHeaders = []string{"Cache-Control", "Expires", "Vary"}
)

// contentHeader returns the headers of a response to r that describe the file.
func contentHeader(r Request, resp *http.Response) http.Header {
	out := http.Header{}
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusPartialContent {
		return out // they describe an error page
	}
	redirected := resp.Request.URL.String() != r.URL.String()
	for name, values := range resp.Header {
		metadata := slices.ContainsFunc(metadataPrefixes, func(p string) bool { return strings.HasPrefix(name, p) })
		if metadata || slices.Contains(contentHeaders, name) || !redirected && slices.Contains(cacheHeaders, name) {
			out[name] = values
		}
	}
	return out
}

package origin

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"strings"
)

const tarBlock = 512 // bytes of a tar header

// undoGzip decompresses a body that the server has compressed for the transfer. Some servers do
// that although each request refuses it. Others send the same Content-Encoding for a layer that is
// a gzip file itself. Such a body stays as it is, because the layer's digest is that of the
// compressed bytes.
func (a *answer) undoGzip(method string) {
	switch strings.ToLower(a.Header.Get("Content-Encoding")) {
	case "gzip", "x-gzip":
	default:
		return
	}
	a.Header.Del("Content-Encoding")
	if method != http.MethodHead {
		body := bufio.NewReader(a.Body)
		start, _ := body.Peek(body.Size()) // the next Read returns the error again
		decoded := io.Reader(body)
		encoded := isEncoded(start)
		if encoded {
			decoded, _ = gzip.NewReader(body) // isEncoded has read the same header
		}
		a.Body = struct {
			io.Reader
			io.Closer
		}{decoded, a.Body}
		if !encoded {
			return
		}
	}
	// The length and the headers below describe the compressed bytes.
	a.ContentLength = -1
	a.Header.Del("Content-Length")
	a.Header.Del("Content-Range")
}

// isEncoded reports whether a body that is labelled as gzip was compressed for the transfer. start
// is its beginning. A gzip file that holds a tar archive counts as a layer.
func isEncoded(start []byte) bool {
	r, err := gzip.NewReader(bytes.NewReader(start))
	if err != nil {
		return false
	}
	header := make([]byte, tarBlock)
	n, _ := io.ReadFull(r, header)
	isTar := n == tarBlock && (string(header[257:262]) == "ustar" || bytes.Count(header, []byte{0}) == tarBlock)
	return !isTar
}

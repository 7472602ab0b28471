package origintest

import (
	"bytes"
	"net/http"
)

// NoRanges is a Hook that answers a request for a range with the whole content.
func NoRanges(w http.ResponseWriter, r *http.Request, next http.Handler) {
	r.Header.Del("Range")
	next.ServeHTTP(w, r)
}

// Corrupt is a Hook that sends bodies with wrong bytes.
func Corrupt(w http.ResponseWriter, r *http.Request, next http.Handler) {
	next.ServeHTTP(bodyWriter{w, func(p []byte) (int, error) {
		p = bytes.Clone(p)
		p[len(p)/2] ^= 1
		return w.Write(p)
	}}, r)
}

// Status returns a Hook that answers with a status and no body.
func Status(status int) Hook {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { w.WriteHeader(status) }
}

// Hold returns a Hook that sends the first part of each body, up to 32 KiB, and the rest once
// release is closed.
func Hold(release <-chan struct{}) Hook {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		first := true
		next.ServeHTTP(bodyWriter{w, func(p []byte) (int, error) {
			if !first {
				select {
				case <-release:
				case <-r.Context().Done():
					return 0, r.Context().Err()
				}
			}
			first = false
			return w.Write(p)
		}}, r)
	}
}

// Cut returns a Hook that sends the first n bytes of each body and then closes the connection.
func Cut(n int) Hook {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		left := n
		next.ServeHTTP(bodyWriter{w, func(p []byte) (int, error) {
			if len(p) <= left {
				left -= len(p)
				return w.Write(p)
			}
			_, _ = w.Write(p[:left])
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}}, r)
	}
}

// EditHeader returns a Hook that calls edit with the header of each answer before it is sent.
func EditHeader(edit func(http.Header)) Hook {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		next.ServeHTTP(&headerWriter{ResponseWriter: w, edit: edit}, r)
	}
}

// bodyWriter is a response writer that passes the bytes of the body to write.
type bodyWriter struct {
	http.ResponseWriter
	write func([]byte) (int, error)
}

func (w bodyWriter) Write(p []byte) (int, error) { return w.write(p) }

type headerWriter struct {
	http.ResponseWriter
	edit func(http.Header)
	sent bool
}

func (w *headerWriter) WriteHeader(status int) {
	if !w.sent {
		w.edit(w.Header())
	}
	w.sent = true
	w.ResponseWriter.WriteHeader(status)
}

func (w *headerWriter) Write(p []byte) (int, error) {
	if !w.sent {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(p)
}

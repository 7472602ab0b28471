package hub

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// pythonVersion is a version of the Python client, huggingface_hub. Each version tries again after
// different failures.
type pythonVersion [3]int

// pythonVersionOf returns the version in the User-Agent. ok is false for other clients.
func pythonVersionOf(r *http.Request) (v pythonVersion, ok bool) {
	_, text, ok := strings.Cut(r.UserAgent(), "hf_hub/")
	_, _ = fmt.Sscanf(text, "%d.%d.%d", &v[0], &v[1], &v[2]) // missing numbers are 0
	return v, ok
}

func (v pythonVersion) before(other ...int) bool { return slices.Compare(v[:], other) < 0 }

// ResumesOnlyAfterTimeout reports whether a client may give up if its connection closes in the
// middle of a file, although it resumes if the connection falls silent.
func ResumesOnlyAfterTimeout(r *http.Request) bool {
	v, python := pythonVersionOf(r)
	return python && v.before(1, 20) && asksForFile(r)
}

// repeatable takes the status of a failure that may be temporary, and returns a status after which
// the client tries again. Up to 0.36 the Python client repeats requests for further pages of a
// list only after a 429. Later versions repeat a GET of a file only after a 429.
func repeatable(r *http.Request, status int) int {
	v, python := pythonVersionOf(r)
	switch {
	case !python:
		return status
	case status == http.StatusTooManyRequests && v.repeatsOnlyAfter5xx(r):
		return http.StatusServiceUnavailable
	case status < 500:
		return status
	case v.before(1) && !r.URL.Query().Has("cursor"):
		return http.StatusServiceUnavailable
	case v.before(1), r.Method == http.MethodGet:
		return http.StatusTooManyRequests
	}
	return status
}

// repeatsOnlyAfter5xx reports whether a 429 would end a download that a 503 only delays. That holds
// for the files of 0.35.1 to 0.36.
func (v pythonVersion) repeatsOnlyAfter5xx(r *http.Request) bool {
	return !v.before(0, 35, 1) && v.before(1) && asksForFile(r)
}

func asksForFile(r *http.Request) bool { return parsePath(hubPath(r)).question == resolve }

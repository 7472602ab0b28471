package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// Error is an error whose text and status the client sees. Handlers return it.
type Error struct {
	Status     int           // 4xx or 5xx
	Message    string        // what is wrong and what to do; clients see it
	RetryAfter time.Duration // rounded up to seconds; 0: no header
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an Error with a status.
func Errorf(status int, format string, args ...any) *Error {
	return &Error{Status: status, Message: fmt.Sprintf(format, args...)}
}

// ErrorBody is the body of every error response.
type ErrorBody struct {
	Error string `json:"error"`
}

// refuse sends err to the client as an error response. If err is not an *Error, it logs err and
// the client gets only status 500.
func refuse(w http.ResponseWriter, err error) {
	var e *Error
	if !errors.As(err, &e) {
		if !errors.Is(err, context.Canceled) { // else the client has left
			log.Errorw("request failed", "err", err)
		}
		e = Errorf(http.StatusInternalServerError, "internal error: see the node's log")
	}
	if e.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int((e.RetryAfter+time.Second-1)/time.Second)))
	}
	body, _ := json.Marshal(ErrorBody{e.Message}) // cannot fail
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(e.Status)
	w.Write(append(body, '\n')) //nolint:errcheck // the client may have gone
}

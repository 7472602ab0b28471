package files

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/internal/verified"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// clientErrors has the code and HTTP status that clients get for each error. The first match
// counts.
var clientErrors = []struct {
	err    error
	code   gateway.Code
	status int
}{
	{file.ErrURL, gateway.BadRequest, http.StatusBadRequest},
	{file.ErrHeader, gateway.BadRequest, http.StatusBadRequest},
	{file.ErrRefused, gateway.Refused, http.StatusForbidden},
	{file.ErrChanged, gateway.Changed, http.StatusConflict},
	{exchange.ErrSealed, gateway.Changed, http.StatusConflict},
	{verified.ErrMismatch, gateway.Corrupt, http.StatusBadGateway},
	{exchange.ErrCorruptOrigin, gateway.Corrupt, http.StatusBadGateway},
	{file.ErrNotFound, gateway.NotFound, http.StatusNotFound},
	{file.ErrUnauthorized, gateway.Unauthorized, http.StatusForbidden},
	{file.ErrThrottled, gateway.Throttled, http.StatusTooManyRequests},
	{exchange.ErrClosed, gateway.Draining, http.StatusServiceUnavailable},
	{file.ErrTimeout, gateway.Timeout, http.StatusGatewayTimeout},
	{context.DeadlineExceeded, gateway.Timeout, http.StatusGatewayTimeout},
	{file.ErrUnreachable, gateway.Unreachable, http.StatusBadGateway},
	{io.ErrUnexpectedEOF, gateway.Unreachable, http.StatusBadGateway},
	{file.ErrInvalid, gateway.Nonsense, http.StatusBadGateway},
	{exchange.ErrNoProvider, gateway.Unreachable, http.StatusBadGateway},
}

// clientError wraps a known error in a *gateway.Error, which says what clients see. It returns any
// other error as it is, and clients see an internal error.
func clientError(err error) error {
	for _, row := range clientErrors {
		if !errors.Is(err, row.err) {
			continue
		}
		e := &gateway.Error{Code: row.code, Status: row.status, Err: err}
		var origin *file.Error
		if errors.As(err, &origin) {
			e.RetryAfter = origin.RetryAfter
			if origin.Status != 0 {
				e.Origin = &gateway.Answer{Status: origin.Status, Header: origin.Header}
			}
			if row.code == gateway.Unauthorized && origin.Status == http.StatusUnauthorized {
				e.Status = http.StatusUnauthorized
			}
		}
		return e
	}
	return err
}

package openfiles

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"syscall"
	"testing"
)

func dialError(cause error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("socket", cause)}
}

// lookupError returns the error of Go's resolver if it gets no socket.
func lookupError(t *testing.T, cause error) error {
	r := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, dialError(cause) }}
	_, err := r.LookupHost(t.Context(), "registry.test.")
	return err
}

func TestExhausted(t *testing.T) {
	for _, row := range []struct {
		name string
		err  error
		want bool
	}{
		{"dial", dialError(syscall.EMFILE), true},
		{"file, limit of the host", &fs.PathError{Op: "open", Err: syscall.ENFILE}, true},
		{"look-up", lookupError(t, syscall.EMFILE), true},
		{"look-up, limit of the host", lookupError(t, syscall.ENFILE), true},
		{"look-up without a name server", lookupError(t, syscall.ECONNREFUSED), false},
		{"refused", dialError(syscall.ECONNREFUSED), false},
		{"a registry's message", errors.New("500: too many open files"), false},
		{"none", nil, false},
	} {
		if got := Exhausted(row.err); got != row.want {
			t.Errorf("%s: %v for %v", row.name, got, row.err)
		}
	}
}

// Package cli has what the subcommands of meshd share: their outputs, the error for a wrong
// command line, the flags for the admin API, and the names under which images are pulled through
// the node on this host. print.go has the texts that several commands print, and permission.go
// tells whether a command needs sudo.
package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

// Streams are the outputs of a command: Out for results, Err for progress and notes. They pass no
// control characters on; see package safetext for the ways to print.
type Streams struct {
	Out, Err io.Writer
}

// UsageError is a mistake in the command line, in the environment or in a file that the user
// wrote. The program exits with 2 because of it.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }

func (e *UsageError) Unwrap() error { return e.Err }

// Usagef returns a UsageError with the text and the wrapped errors of fmt.Errorf.
func Usagef(format string, args ...any) error {
	return &UsageError{fmt.Errorf(format, args...)}
}

// ThroughMirror returns the reference by which the mirror at addr (HOST:PORT) serves an image:
// ADDR/REGISTRY/REPOSITORY with the same tag or digest.
func ThroughMirror(addr string, ref name.Reference) (name.Reference, error) {
	registry := ref.Context().RegistryStr()
	if registry == name.DefaultRegistry {
		registry = "docker.io"
	}
	// The name of a repository cannot have a colon, so the mirror reads HOST.port-5000 as HOST:5000.
	registry = strings.Replace(registry, ":", ".port-", 1)
	sep := ":"
	if _, ok := ref.(name.Digest); ok {
		sep = "@"
	}
	return name.ParseReference(addr+"/"+registry+"/"+ref.Context().RepositoryStr()+sep+ref.Identifier(), name.Insecure)
}

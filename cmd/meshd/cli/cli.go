// Package cli has what the subcommands of meshd share: their outputs, the error for a wrong
// command line, and the names under which images are pulled through the node on this host.
package cli

import (
	"fmt"
	"io"

	"github.com/google/go-containerregistry/pkg/name"
)

// Streams are the outputs of a command: Out for results, Err for progress and notes.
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
	mirror, err := name.NewRegistry(addr, name.Insecure)
	if err != nil {
		return nil, err
	}
	// The mirror accepts a registry's port in the path, but name.ParseReference would reject it.
	repository := mirror.Repo(registry, ref.Context().RepositoryStr())
	if _, ok := ref.(name.Digest); ok {
		return repository.Digest(ref.Identifier()), nil
	}
	return repository.Tag(ref.Identifier()), nil
}

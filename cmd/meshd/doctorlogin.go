package main

import (
	"context"

	"github.com/meshd-project/meshd/internal/runtimes/dockerconfig"
)

// awaitLogin calls read, which may run a credential helper. It reports a helper that hangs even if
// read ignores errors.
func awaitLogin(ctx context.Context, read func(context.Context) (string, error)) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, dockerconfig.HelperTimeout, dockerconfig.ErrHelperTimeout)
	defer cancel()
	login, err := read(ctx)
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	return login, err
}

package main

import (
	"context"
	"fmt"
	"time"
)

// helperTimeout is how long `meshd doctor --outage` waits for a credential helper.
const helperTimeout = 10 * time.Second

var errHelperTimeout = fmt.Errorf("the credential helper has not responded within %v: repair it, or give --credentials a file with USER:PASSWORD", helperTimeout)

// awaitLogin calls read, which may run a credential helper, and gives it helperTimeout.
// Docker's library cannot stop the helper, which keeps meshd's standard error open until it ends.
func awaitLogin(ctx context.Context, read func(context.Context) (string, error)) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, helperTimeout, errHelperTimeout)
	defer cancel()
	var login string
	done := make(chan error, 1)
	go func() {
		var err error
		login, err = read(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		return login, err
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

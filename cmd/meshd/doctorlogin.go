package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"
)

// helperTimeout is how long `meshd doctor --outage` waits for a credential helper.
const helperTimeout = 10 * time.Second

var errHelperTimeout = fmt.Errorf("the credential helper has not responded within %v: repair it, or give --credentials a file with USER:PASSWORD", helperTimeout)

// awaitLogin calls read, which may run a credential helper, and gives it helperTimeout.
//
// Docker's library hands os.Stderr to the helper, and cannot stop it. So the helper gets a pipe
// instead. Otherwise, whoever reads meshd's output to its end would still wait for the helper.
func awaitLogin(ctx context.Context, read func(context.Context) (string, error)) (string, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return "", err
	}
	defer w.Close()
	stderr := os.Stderr
	os.Stderr = w
	defer func() { os.Stderr = stderr }()
	go func() {
		defer r.Close()
		_, _ = io.Copy(stderr, r)
	}()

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

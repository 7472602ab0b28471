package mirroraddr

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// ProcessHeader is in a node's responses at /v2/. Its value differs between processes.
const ProcessHeader = "Meshd-Process"

const askTimeout = 5 * time.Second

// Find returns the address that the clients on this host should use. That is Plain only while a
// node without the privileged port runs there. isNode says whether the program that listens on
// Plain is known to be a node, because any program could respond like one.
func Find(ctx context.Context, isNode func() bool) string {
	return find(func(addr string) bool { return Ask(ctx, addr) == nil }, isNode)
}

func find(responds func(addr string) bool, isNode func() bool) string {
	if responds(Privileged) || !isNode() || !responds(Plain) {
		return Privileged
	}
	if responds(Privileged) { // the node was just opening its ports
		return Privileged
	}
	return Plain
}

// Ask returns an error unless meshd responds at an address. It sends no secret.
func Ask(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/v2/", nil)
	if err != nil {
		return err
	}
	req.Close = true
	resp, err := new(http.Transport).RoundTrip(req) // never through a proxy
	if err != nil {
		return fmt.Errorf("no response from meshd: %w", err)
	}
	defer resp.Body.Close()
	if resp.Header.Get(ProcessHeader) == "" {
		return errors.New("the response is not from meshd")
	}
	return nil
}

// Package routecheck proves which way a client's pulls take. `meshd setup` and `meshd doctor` let
// the real client pull an image with a made-up name, and then ask the node what has arrived.
//
// The node responds to such a name itself. It asks for a login, accepts any or none, and sends an
// index that no client can read. So the pull fails without a request to the registry, and leaves no
// image. No password is tested, stored or passed on.
//
//	routecheck.go  the name of a check, and the question to the node
//	node.go        the node's side
package routecheck

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
)

const (
	// namePrefix and an ID are the last element of the made-up repository.
	namePrefix = "meshd-check-"
	// resultPath and an ID are the path of a check's Arrival. No repository has such a name.
	resultPath = "/v2/_meshd/checks/"
	idPattern  = `([a-z2-7]{26})`
)

var (
	checkedRepository = regexp.MustCompile(`/` + namePrefix + idPattern + `(?:/(manifests/|blobs/|referrers/|token$)|:)`)
	resultOfCheck     = regexp.MustCompile(`^` + resultPath + idPattern + `$`)
)

// ID names one pull of a made-up image.
type ID string

// NewID returns a random ID.
func NewID() ID { return ID(strings.ToLower(rand.Text()[:26])) }

// Image returns the name to pull. below is a registry, followed by at least one path element.
func (id ID) Image(below string) string { return below + "/" + namePrefix + string(id) + ":check" }

// Arrival says what the node has seen of a pull.
type Arrival struct {
	Request bool `json:"request"` // for the manifest
	Login   bool `json:"login"`
	Held    bool `json:"held"` // the client gets no response, so the check has to end its pull
}

// Ask returns what has arrived so far at the mirror on HOST:PORT. Call it also before the pull, so
// that the node expects the check.
func (id ID) Ask(ctx context.Context, mirror string) (Arrival, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+mirror+resultPath+string(id), nil)
	if err != nil {
		return Arrival{}, err
	}
	req.Close = true
	resp, err := new(http.Transport).RoundTrip(req) // never through a proxy
	if err != nil {
		return Arrival{}, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return Arrival{}, errors.New(resp.Status)
	}
	var a Arrival
	err = json.NewDecoder(io.LimitReader(resp.Body, 1<<10)).Decode(&a)
	return a, err
}

package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/mirroraddr"
	"github.com/meshd-project/meshd/internal/safetext"
)

// Timeouts of the requests to the mirror.
const (
	answerTimeout = 5 * time.Second
	pullTimeout   = 2 * time.Minute
)

// checkPrivilegedPort returns an error if addr is the privileged address, and another program
// listens there. The node starts all the same, but clients must not be sent to that program.
func checkPrivilegedPort(ctx context.Context, addr string) error {
	if addr != mirroraddr.Privileged {
		return nil
	}
	var failed *net.OpError
	err := mirroraddr.Ask(ctx, addr)
	notConnected := errors.As(err, &failed) && failed.Op == "dial"
	if err == nil || ctx.Err() != nil || notConnected {
		return nil
	}
	return fmt.Errorf("%s is taken by another program (%w): give the node and setup another port below 1024 as --mirror-addr", addr, err)
}

// warnOfPlainPort says so if another user could take the address that clients get.
func (h host) warnOfPlainPort(w io.Writer) {
	if !isLoopback(h.local) || !mirroraddr.AnyUserMayListen(h.port()) {
		return
	}
	safetext.Fprintf(w, "note: while meshd is stopped, any user of this host can listen on %s, get the clients' passwords and serve them images. "+
		"A privileged port prevents that (docs/clients.md#the-mirrors-two-ports)\n", h.local)
}

// checkMirror returns an error unless a mirror answers.
func (h host) checkMirror(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.local+"/v2/", nil)
	if err != nil {
		return cli.Usagef("--mirror-addr is not HOST:PORT")
	}
	resp, err := http.DefaultClient.Do(req)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing listens on %s: start meshd run, or give its --mirror-addr (until then clients pull from the registry, unless meshd is their proxy)", h.local)
	case err != nil:
		return fmt.Errorf("the mirror on %s: %w", h.local, err)
	}
	defer resp.Body.Close()
	if resp.Header.Get("Docker-Distribution-Api-Version") == "" || resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusUnauthorized {
		return fmt.Errorf("what listens on %s is no mirror: it answers /v2/ with %s", h.local, resp.Status)
	}
	return nil
}

// checkPull fails unless each client would get the image of --check from the mesh.
func (c *common) checkPull(ctx context.Context, out io.Writer, h host, clients []client, family string) error {
	image := c.Check
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	ref, err := name.ParseReference(image)
	if err != nil {
		return cli.Usagef("--check: %w", err)
	}
	through, err := cli.ThroughMirror(h.local, ref)
	if err != nil {
		return cli.Usagef("--check: %w", err)
	}
	routes := c.probe(ctx, h, withCallersRoutes(ctx, h, clients, family, path.Join(splitRegistry(ref.Context().Name()))))
	for _, route := range routes {
		if err := h.fetchAs(ctx, route, image, through); err != nil {
			return err
		}
	}
	safetext.Fprintf(out, "a pull of %s passes through it%s\n", image, conditionsOf(routes))
	return nil
}

// conditionsOf returns the clauses that qualify a sentence about routes, for those that are not
// proved.
func conditionsOf(routes []Route) (text string) {
	for _, r := range routes {
		switch r.PublicWay {
		case AfterReload:
			text += fmt.Sprintf(", but for %s only after the reload", r.who())
		case NotChecked:
			text += fmt.Sprintf(", if %s asks the mirror (not checked: %s)", r.who(), r.unproved.why)
		}
	}
	return text
}

// fetchAs gets the manifest and the config of an image through the mirror, with the login that a
// route's client would send there. It fails if the client would not ask the mirror.
func (h host) fetchAs(ctx context.Context, route Route, image string, through name.Reference) error {
	if route.PublicWay.MissesMesh() {
		return fmt.Errorf("a pull of %s bypasses the mesh: %s. To change that: %s", image, route.reasonOfClient(false), route.Remedy())
	}
	img, err := remote.Image(through, remote.WithContext(ctx), remote.WithAuth(authenticator(route.Login(ctx, ""))))
	if err == nil {
		_, err = img.RawConfigFile()
	}
	switch {
	case err == nil:
		return nil
	case route.PrivateWay.MissesMesh():
		advice := fmt.Sprintf("If the image is private, its pulls bypass the mesh: %s. To change that: %s", route.reasonOfClient(false), route.Remedy())
		return fmt.Errorf("a pull of %s through %s: %w\n%w", image, h.local, err, safetext.Block(safetext.Line(advice)))
	}
	return fmt.Errorf("a pull of %s through %s: %w", image, h.local, err)
}

// authenticator returns the credentials in an Authorization header.
func authenticator(login string) authn.Authenticator {
	switch scheme, value, _ := strings.Cut(login, " "); scheme {
	case "Basic":
		return authn.FromConfig(authn.AuthConfig{Auth: value})
	case "Bearer":
		return &authn.Bearer{Token: value}
	}
	return authn.Anonymous
}

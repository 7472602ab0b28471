package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// checkCredentials tests the node's own password at each registry for which it has one.
func (n *Node) checkCredentials(ctx context.Context) []Check {
	results := make([][]Check, len(n.Config.Origin.Registries))
	var wg sync.WaitGroup
	for i, r := range n.Config.Origin.Registries {
		if r.Credentials != "" && !strings.EqualFold(r.Host, oci.ModelHub) {
			wg.Go(func() { results[i] = n.checkCredentialsOf(ctx, r) })
		}
	}
	wg.Wait()
	return slices.Concat(results...)
}

func (n *Node) checkCredentialsOf(ctx context.Context, r origin.Registry) []Check {
	what := "login " + r.Host
	renew := "put a valid password into " + r.Credentials + ", or renew the login of its credential helper"
	if r.Credentials == origin.DockerCredentials {
		renew = "run `docker login " + r.Host + "` as the user who runs meshd"
	}
	header, err := n.Origin.Authorization(ctx, r.Host)
	if err != nil {
		return one(Fail, what, firstLine(err), renew)
	}
	if header == "" {
		return one(Warn, what, "this node's credentials have no password for the registry", renew)
	}
	renew += "; the node needs no restart. If you have unlocked the account instead, `meshd preheat IMAGE` tries it again"
	switch result, err := n.Origin.CheckLogin(ctx, n.missingImage(r.Host, header)); {
	case result == origin.LoginAccepted:
		return one(OK, what, "the registry accepts this node's credentials", "")
	case result == origin.LoginWrong:
		return one(Fail, what, "the registry has refused this node's password: it is expired or wrong, or the account is locked", renew)
	case result == origin.LoginDenied:
		return one(Warn, what, "the registry has refused this node's credentials: the password is expired, or the account may read only some repositories",
			"if private images fail, "+renew)
	case errors.Is(err, origin.ErrPeersRefused):
		return one(Fail, what, "the registry has refused this account's password on other nodes, so it has probably expired; "+
			"this node has paused its login for a while, to avoid a locked account", renew)
	}
	return one(Skipped, what, "not tested: the registry does not respond, or asks for no login", "")
}

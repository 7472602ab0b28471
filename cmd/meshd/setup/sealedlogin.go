package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

// A rootless docker sends its header to hostLoopback, which becomes another machine when docker
// moves to the host's network. So that header has a login that only this host's node can read.

func isSealed(login string) bool { return strings.HasPrefix(login, "Bearer "+clientsetup.SealedLogin) }

// sealLogins has the node seal the logins of --credentials.
func (h host) sealLogins(ctx context.Context) error {
	for registry, login := range h.named {
		if login == "" {
			continue
		}
		sealed, err := h.seal(ctx, registry, login)
		if err != nil {
			return fmt.Errorf("the node on %s has to encrypt the login for %s: %w", h.local, registry, err)
		}
		h.named[registry] = sealed
	}
	return nil
}

func (h host) seal(ctx context.Context, registry, login string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	query := url.Values{"ns": {registry}, "scope": {"repository:any/image:pull"}, clientsetup.SealParameter: {"true"}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.local+"/v2/token?"+query.Encode(), nil)
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", login)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	var body struct{ Token string }
	if json.NewDecoder(resp.Body).Decode(&body) != nil || !isSealed("Bearer "+body.Token) {
		return "", errors.New("the login is no user name and password")
	}
	return "Bearer " + body.Token, nil
}

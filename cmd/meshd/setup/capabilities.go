package setup

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
)

// capabilities returns what the client may ask the mirror for, as hosts.toml names it.
func (h host) capabilities() []string {
	if h.referrers {
		return []string{"pull", "resolve", "referrers"}
	}
	return []string{"pull", "resolve"}
}

// dockerKnowsReferrers reports whether the installed dockerd accepts the capability "referrers". Such
// a docker fails a pull if it gets no list of referrers, so in an outage it has to ask the mirror.
// An older one would ignore the whole hosts.toml.
func dockerKnowsReferrers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "dockerd", "--version").Output()
	if err != nil {
		return false
	}
	var major, minor int
	_, err = fmt.Sscanf(strings.TrimSpace(string(out)), "Docker version %d.%d", &major, &minor)
	return err == nil && (major > 29 || major == 29 && minor >= 2)
}

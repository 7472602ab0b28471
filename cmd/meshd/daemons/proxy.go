package daemons

import (
	"cmp"
	"context"
	"strings"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

// ProxyOf returns the proxy in the environment of a running daemon, or else in its systemd unit.
func ProxyOf(ctx context.Context, program, unit string) clientsetup.Proxy {
	for _, p := range processes(program) {
		if env, err := p.Environ(); err == nil {
			return ProxyIn(env)
		}
	}
	env := strings.Fields(Output(ctx, "systemctl", "show", "--property=Environment", "--value", unit))
	for i := range env {
		env[i] = strings.Trim(env[i], `"`)
	}
	return ProxyIn(env)
}

// ProxyIn returns the proxy that an environment names.
func ProxyIn(env []string) clientsetup.Proxy {
	values := make(map[string]string)
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		values[name] = value
	}
	get := func(name string) string { return cmp.Or(values[name], values[strings.ToLower(name)]) }
	return clientsetup.Proxy{HTTP: get("HTTP_PROXY"), HTTPS: get("HTTPS_PROXY"), NoProxy: get("NO_PROXY")}
}

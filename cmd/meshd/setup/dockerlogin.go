package setup

import (
	"slices"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

// loginCommand returns the command that brings a registry's private pulls into the mesh, "" if
// there is none. It does not suggest copying another user's login, or one that expires.
func (d dockerRouter) loginCommand(registry string, hosts hostsInUse) string {
	if !d.isLoopback() && hostOf(d.addr) != hostLoopback {
		return "" // each way sends the login by plain HTTP
	}
	own, hasOwn := d.ownLogins[registry]
	mayCopy := !d.daemon.ClassicStore && !hasOnlyExpiringLogins(registry)
	isOtherUsers := !d.install.rootless && slices.Contains(d.loggedIn, registry)
	switch {
	case mayCopy && own != "" && !expiresSoon(own):
		return hosts.withFolder(registry, d.setup("--registry", registry, "--credentials", "docker"))
	case mayCopy && !hasOwn && !isOtherUsers:
		return hosts.withFolder(registry, d.setup("--registry", registry, "--credentials", "FILE"))
	case !d.install.rootless:
		return hosts.withFolder(registry, d.setup("--proxy", "--registry", registry))
	}
	path, err := mirrorPath(registry)
	if err != nil || !d.isLoopback() { // only a copied login is sealed
		return ""
	}
	return "docker login " + d.addr + "  # as " + clientsetup.NamedUser("USER", registry) + ", and pull " + d.addr + "/" + path + "/IMAGE"
}

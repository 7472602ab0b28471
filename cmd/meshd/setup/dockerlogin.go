package setup

import "slices"

// loginCommand returns the command that brings a registry's private pulls into the mesh. It does
// not suggest copying another user's login, or one that a credential helper renews.
func (d dockerRouter) loginCommand(registry string, hosts hostsInUse) string {
	command := d.setup("--proxy", "--registry", registry)
	switch {
	case d.install.rootless && (d.daemon.ClassicStore || !d.isLoopback()):
		return "docker login " + d.addr + "  # and pull " + d.addr + "/" + registry + "/IMAGE"
	case d.daemon.ClassicStore:
	case d.install.rootless, d.ownLogins[registry] != "":
		command = d.setup("--registry", registry, "--credentials", "docker")
	case !slices.Contains(d.loggedIn, registry):
		command = d.setup("--registry", registry, "--credentials", "FILE")
	}
	return hosts.withFolder(registry, command)
}

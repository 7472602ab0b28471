package hostmirrors

import "slices"

// DockerAsksForReferrers reports whether docker's hosts.toml for a registry sends requests for referrers
// to meshd. `meshd setup` writes that for the versions of Docker that pull attestations.
func (f Files) DockerAsksForReferrers(registry string) bool {
	for _, path := range Docker.places(f.Paths) {
		if isDaemonFile(path) {
			continue
		}
		if slices.ContainsFunc(read(path, registry), func(m Mirror) bool { return m.HasPort(f.Port) && m.Referrers }) {
			return true
		}
	}
	return false
}

package clientsetup

import (
	"encoding/base64"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
)

// portLabel stands for the colon before a port, as in registry.example.port-5000. podman, buildah,
// skopeo and CRI-O accept no colon in the path of a mirror, and a user name cannot have one either.
// No host has such a name: it would be in a top-level domain with a digit.
const portLabel = ".port-"

// CanonicalRegistry returns the canonical name of a registry, which may have ".port-" in place of
// a colon.
func CanonicalRegistry(name string) string {
	return oci.Canonical(strings.Replace(strings.ToLower(name), portLabel, ":", 1))
}

// NamedUser returns the user name with which a login at the node's address names its registry.
func NamedUser(user, registry string) string {
	return user + "@" + strings.Replace(registry, ":", portLabel, 1)
}

// SplitLogin splits a Basic Authorization for USER@SUFFIX into the one for USER, and the suffix as
// a canonical registry name. The suffix may also be the domain of an e-mail address. Any other
// Authorization is returned as it is, with the suffix "".
func SplitLogin(authorization string) (login, suffix string) {
	scheme, value, _ := strings.Cut(authorization, " ")
	decoded, err := base64.StdEncoding.DecodeString(strings.TrimSpace(value))
	if err != nil || !strings.EqualFold(scheme, "Basic") {
		return authorization, ""
	}
	name, password, _ := strings.Cut(string(decoded), ":")
	user, suffix, found := strings.CutLast(name, "@")
	if !found || suffix == "" {
		return authorization, ""
	}
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)), CanonicalRegistry(suffix)
}

// LoginFor returns a login at the node's address as a registry would get it: without the suffix,
// if that names this registry.
func LoginFor(authorization, registry string) string {
	if login, suffix := SplitLogin(authorization); suffix == CanonicalRegistry(registry) {
		return login
	}
	return authorization
}

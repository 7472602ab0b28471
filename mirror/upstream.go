package mirror

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/origin"
)

const maxQuery = 4096 // bytes of an encoded query

// parseQuery parses a query and refuses an ambiguous one: if another program read a different ns
// out of it, the client's credentials would go to the wrong registry.
func parseQuery(raw string) (url.Values, error) {
	if len(raw) > maxQuery {
		return nil, errQuery
	}
	q, err := url.ParseQuery(raw)
	if err != nil || len(q["ns"]) > 1 {
		return nil, errQuery
	}
	return q, nil
}

// resolve finds registry and repository for the name in a path and the query parameter ns, which
// is "" if absent. configured reports whether a name is a configured registry.
func resolve(name, ns, defaultRegistry string, configured func(string) bool) (oci.Ref, error) {
	registry, repository := namedRegistry(name, ns, configured)
	if registry == "" {
		registry = defaultRegistry
	}
	registry = canonicalHost(registry)
	if registry == oci.DockerHub && !strings.Contains(repository, "/") {
		repository = "library/" + repository
	}
	switch {
	case !configured(registry) && origin.CheckHost(registry) != nil:
		return oci.Ref{}, errName
	case !oci.ValidRepository(repository), registry == oci.DockerHub && repository != strings.ToLower(repository):
		return oci.Ref{}, errName
	}
	return oci.Ref{Registry: registry, Repository: repository}, nil
}

// namedRegistry splits the name in a path into registry and repository. The registry is that of
// the parameter ns, if there is one. It is "" if neither ns nor the name has a registry.
func namedRegistry(name, ns string, configured func(string) bool) (registry, repository string) {
	first, rest, more := strings.Cut(name, "/")
	switch {
	case ns != "":
		registry = canonicalHost(ns)
		if more && canonicalHost(first) == registry {
			return registry, rest
		}
		return registry, name
	case more && (configured(canonicalHost(first)) || looksLikeHost(first)):
		return canonicalHost(first), rest
	}
	return "", name
}

// registryHeader is a header in which lazy pullers name the registry, because they cannot add ns to
// their requests. Other mirrors have introduced it.
const registryHeader = "X-Dragonfly-Registry"

// headerRegistry returns the registry that a request names in registryHeader, by its URL or its
// host name, or "" if there is no such header. The result is not checked yet.
func headerRegistry(h http.Header) string {
	_, host, ok := strings.Cut(h.Get(registryHeader), "://")
	if !ok {
		host = h.Get(registryHeader)
	}
	return strings.TrimRight(host, "/")
}

func looksLikeHost(s string) bool {
	return s == "localhost" || strings.ContainsAny(s, ".:")
}

// canonicalHost returns the canonical name of a registry as a client may write it.
func canonicalHost(s string) string { return clientsetup.CanonicalRegistry(s) }

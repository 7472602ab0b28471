package setup

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/internal/oci"
)

// nerdctl looks for a registry's folder in containerd's certs.d, and then in docker's. In each it
// tries HOST:443, then _default, and only then HOST. So setup's _default would hide the folder
// HOST, and all of docker's folders. Setup links each under the name that nerdctl tries first.

func (h host) hasNerdctl() bool {
	_, err := exec.LookPath("nerdctl")
	inUsualPlace := slices.ContainsFunc(h.paths([]string{"/usr/bin/nerdctl", "/usr/local/bin/nerdctl"}), exists)
	return inUsualPlace || h.root == "/" && err == nil
}

// dockersFolders returns the registries that nerdctl would find only in docker's certs.d, after
// certs.
func (h host) dockersFolders(certs string) (registries []string) {
	if certs != h.path(defaultCertsDir) || !h.hasNerdctl() || isUsersFolder(filepath.Join(certs, defaultFolder)) {
		return nil
	}
	return slices.DeleteFunc(registriesIn(h.path(dockerCertsDir)), func(registry string) bool {
		return !isUsersFolder(h.ownFolder(h.path(dockerCertsDir), registry))
	})
}

// nerdctlLinks returns the parts for the links in certs. others are the parts for its folders.
func (h host) nerdctlLinks(certs string, others []part) (parts []part) {
	written := map[string]bool{}
	for _, p := range others {
		if !p.unwanted && filepath.Base(p.path) == hostsFile {
			written[filepath.Dir(p.path)] = true
		}
	}
	targets := h.linkTargets(certs, written)
	files, _ := os.ReadDir(certs) // it may not exist yet
	for _, f := range files {
		if link := filepath.Join(certs, f.Name()); isOwnLink(link) && targets[link] == "" {
			parts = append(parts, linkPart(link, ""))
		}
	}
	for _, link := range slices.Sorted(maps.Keys(targets)) {
		parts = append(parts, linkPart(link, targets[link]))
	}
	return parts
}

// linkTargets returns the folder for each link that certs needs. written has the folders that get a
// hosts.toml from setup.
func (h host) linkTargets(certs string, written map[string]bool) map[string]string {
	defaultDir := filepath.Join(certs, defaultFolder)
	if !h.hasNerdctl() || !written[defaultDir] || isUsersFolder(defaultDir) {
		return nil
	}
	isUsers := func(dir string) bool { return isUsersFolder(dir) && !isOwnLink(dir) }
	targets := map[string]string{}
	dockers := h.dockersFolders(certs)
	for _, registry := range sortedSet(registriesIn(certs), h.named.list(), dockers) {
		dir := h.ownFolder(certs, registry)
		docker := h.ownFolder(h.path(dockerCertsDir), registry)
		switch {
		case isUsers(dir):
		case slices.Contains(dockers, registry) && (!written[dir] || hasUsersText(filepath.Join(docker, hostsFile))):
			dir = docker
		case !written[dir]:
			continue
		}
		// For pulls, nerdctl lets containerd look for the folder, under the registry's plain name.
		for _, name := range []string{registry, nerdctlName(registry)} {
			if link := h.ownFolder(certs, name); !written[link] && !isUsers(link) {
				targets[link] = dir
			}
		}
	}
	return targets
}

// nerdctlName returns the name under which nerdctl first looks for a registry.
func nerdctlName(registry string) string {
	if registry == oci.DockerHub || portInName.MatchString(registry) {
		return registry
	}
	return registry + ":443"
}

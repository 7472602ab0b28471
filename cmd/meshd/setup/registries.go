package setup

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
)

const (
	registriesDir = "etc/containers/registries.conf.d"
	registriesOwn = "meshd.conf"
)

// registries adds the mirror for podman, buildah, skopeo and CRI-O, in a file of meshd's own.
// Registries that the user configures are skipped, because the new entry would override those
// settings. reload is the command that makes the client read the file.
// insecure are the registries that the node has to reach without a valid certificate.
func registries(h host, f registriesFlags, reload string, notes io.Writer) (parts []part, insecure []string, err error) {
	own := h.ownRegistriesFile(registriesOwn)
	configured, err := readConfigured(h)
	if err != nil {
		return nil, nil, err
	}
	override, overridden := overridePart(h, configured, f.Override)
	override.reload = reload
	signed, invalid := separatelySigned(h) // --undo needs no valid policy and no valid names
	var lines []string
	mirrored := overridden.sources
	for _, name := range f.Registry {
		name = strings.TrimRight(name, "/")
		if slices.Contains(overridden.prefixes, name) {
			continue
		}
		if file := configured.entry(name).file; file != "" {
			safetext.Fprintf(notes, "note: %s already configures %s, so setup skips it\n", file, name)
			continue
		}
		whole, _ := signed.of(name)
		for _, part := range append([]string{name}, signed.below(name)...) {
			path, err := mirrorPath(part)
			isSigned, _ := signed.of(part)
			switch {
			case err != nil:
				invalid = errors.Join(invalid, err)
			case part != name && isSigned == whole:
			case isSigned:
				safetext.Fprintf(notes, "note: policy.json wants signed images of %s. podman and CRI-O find these signatures only without a mirror, "+
					"so setup adds none for them. The proxy of meshd brings them into the mesh (--proxy-rule)\n", part)
				lines = append(lines, "[[registry]]", fmt.Sprintf("location = %q", part))
			default:
				mirrored = append(mirrored, part)
				lines = append(lines, "[[registry]]", fmt.Sprintf("location = %q", part),
					"[[registry.mirror]]", fmt.Sprintf("location = %q", h.addr+"/"+path), "insecure = true")
			}
		}
	}
	if len(mirrored) > 0 {
		warnApptainer(h, notes)
	}
	parts = []part{{
		path: own, reload: reload,
		add: func(old []byte) ([]byte, error) {
			if h.isIPv6() { // every pull would fail: "invalid reference format"
				return nil, fmt.Errorf("--mirror-addr %s: podman and CRI-O accept no IPv6 address as a mirror; "+
					"give a name such as localhost, or an IPv4 address", h.addr)
			}
			if invalid != nil {
				return nil, invalid
			}
			return addRegistries(own, old, lines)
		},
		remove: removeBlock,
	}, override}
	if h.userDir == "" {
		parts = append(parts, signaturesPart(h, mirrored))
	}
	return parts, overridden.insecure, nil
}

var (
	registryPort = regexp.MustCompile(`^([^/:]+):([1-9][0-9]{0,4})(/|$)`)
	portInPath   = regexp.MustCompile(`^([^/]+)\.port-([0-9]+)/`)
	// pathElements are what the clients accept after the host in a location.
	pathElements = regexp.MustCompile(`^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$`)
)

// mirrorPath returns the path by which the mirror serves a registry, or a part of one. The path has no
// colon, because every pull from the registry would then fail: "invalid reference format". The mirror
// takes host.port-5000 for host:5000.
func mirrorPath(registry string) (string, error) {
	path := registryPort.ReplaceAllString(strings.ToLower(registry), "$1.port-$2$3")
	host, _, _ := strings.Cut(path, "/")
	if !pathElements.MatchString(path) || !strings.Contains(host, ".") && host != "localhost" {
		return "", cli.Usagef("--registry %q: want HOST, HOST:PORT or either with a path, such as registry.example:5000/team", registry)
	}
	return path, nil
}

func addRegistries(path string, old []byte, lines []string) ([]byte, error) {
	data, _ := cutBlock(old)
	if _, err := decodeTOML(path, data); err != nil {
		return nil, err
	}
	if len(lines) == 0 {
		return removeBlock(old)
	}
	out := insert(data, len(data), len(data), block("", lines, ""))
	_, err := decodeTOML(path, out)
	return out, err
}

// warnApptainer says what the mirrors mean for Apptainer, which reads the same files. It warns on
// every host, because Apptainer often comes from a module that is not on root's PATH.
func warnApptainer(h host, notes io.Writer) {
	safetext.Fprintf(notes, "note: Apptainer uses these mirrors too, and never falls back to the registry. Its pulls fail while meshd is stopped, "+
		"and private ones until its user runs: apptainer registry login --username USER@REGISTRY docker://%s\n", h.addr)
}

package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
)

const (
	registriesConf = "etc/containers/registries.conf"
	registriesDir  = "etc/containers/registries.conf.d"
	registriesOwn  = "meshd.conf"
)

// The clients read registries.conf and the drop-ins in these directories. podman 6 and its siblings
// read them below usr/share/containers too, and use a file there unless etc/containers has one of the
// same name (containers-registries.conf.d(5)).
var (
	containersDirs = []string{"etc/containers", "usr/share/containers"}
	dropIns        = []string{
		"registries.conf.d/*.conf", "registries.rootful.conf.d/*.conf",
		"registries.rootless.conf.d/*.conf", "registries.rootless.conf.d/*/*.conf",
	}
)

// registries adds the mirror for podman, buildah, skopeo and CRI-O, in a file of meshd's own.
// Registries that the user configures are skipped, because the new entry would override those
// settings. reload is the command that makes the client read the file.
func registries(h host, names []string, reload string, notes io.Writer) ([]part, error) {
	own := h.path(filepath.Join(registriesDir, registriesOwn))
	configured, err := readConfigured(h, own)
	if err != nil {
		return nil, err
	}
	signed, invalid := separatelySigned(h) // --undo needs no valid policy and no valid names
	var lines, mirrored []string
	for _, name := range names {
		name = strings.TrimRight(name, "/")
		if file := configured.file(name); file != "" {
			fmt.Fprintf(notes, "note: %s already configures %s, so setup skips it\n", file, name)
			if path, err := mirrorPath(name); err == nil {
				registry, _, _ := strings.Cut(name, "/")
				fmt.Fprintf(notes, "note: to use meshd all the same, give it those settings (meshd run --registry %s=URL,mirror=URL), "+
					"and make %s/%s the first mirror there, with insecure = true\n", registry, h.addr, path)
			}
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
				fmt.Fprintf(notes, "note: policy.json wants signed images of %s. podman and CRI-O find these signatures only without a mirror, "+
					"so setup adds none for them. The proxy of meshd brings them into the mesh (--proxy-rule)\n", part)
				lines = append(lines, "[[registry]]", fmt.Sprintf("location = %q", part))
			default:
				mirrored = append(mirrored, part)
				lines = append(lines, "[[registry]]", fmt.Sprintf("location = %q", part),
					"[[registry.mirror]]", fmt.Sprintf("location = %q", h.addr+"/"+path), "insecure = true")
			}
		}
	}
	warnUserFile(h, notes)
	if len(mirrored) > 0 {
		warnApptainer(h, notes)
	}
	return []part{{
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
	}, signaturesPart(h, mirrored)}, nil
}

var (
	registryPort = regexp.MustCompile(`^([^/:]+):([1-9][0-9]{0,4})(/|$)`)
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

// warnUserFile warns if the user has a registries.conf of their own. This user's clients then
// ignore /etc/containers, where setup adds the mirror.
func warnUserFile(h host, notes io.Writer) {
	home, err := os.UserHomeDir()
	if err != nil {
		return
	}
	file := h.path(filepath.Join(home, ".config/containers/registries.conf"))
	if _, err := os.Stat(file); err == nil {
		fmt.Fprintf(notes, "note: %s replaces /etc/containers for its user, whose pulls do not go through meshd\n", file)
	}
}

// warnApptainer says what the mirrors mean for Apptainer, which reads the same files. It warns on
// every host, because Apptainer often comes from a module that is not on root's PATH.
func warnApptainer(h host, notes io.Writer) {
	fmt.Fprintf(notes, "note: Apptainer uses these mirrors too, and never falls back to the registry. Its pulls fail while meshd is stopped, "+
		"and private ones until its user runs: apptainer registry login --username NAME docker://%s\n", h.addr)
}

// configuredRegistries are the registries that the user configures, each with the file. A key is
// what the clients call a prefix: HOST[:PORT][/PATH], or *.DOMAIN.
type configuredRegistries map[string]string

// readConfigured returns the registries that other files configure, and those that somebody has
// added to meshd's own file.
func readConfigured(h host, own string) (configuredRegistries, error) {
	configured := configuredRegistries{}
	for _, file := range registriesFiles(h) {
		data, err := readTOML(file)
		if err != nil {
			return nil, err
		}
		if file == own {
			data, _ = cutBlock(data)
		}
		if err := configured.add(file, data); err != nil {
			return nil, err
		}
	}
	return configured, nil
}

// registriesFiles returns the files that configure registries, for root or for any other user. A link
// to /dev/null only hides the file of the same name in a later directory.
func registriesFiles(h host) []string {
	var out []string
	seen := map[string]bool{} // paths below one of containersDirs
	for _, dir := range containersDirs {
		files := []string{h.path(filepath.Join(dir, "registries.conf"))}
		for _, pattern := range dropIns {
			found, _ := filepath.Glob(h.path(filepath.Join(dir, pattern))) // all patterns are valid
			files = append(files, found...)
		}
		for _, file := range files {
			name := strings.TrimPrefix(file, h.path(dir))
			if seen[name] || !exists(file) {
				continue
			}
			seen[name] = true
			if target(file) != os.DevNull {
				out = append(out, file)
			}
		}
	}
	return out
}

// add adds the registries of one file, in the current format and in that of version 1.
func (c configuredRegistries) add(file string, data []byte) error {
	type list struct{ Registries []string }
	var conf struct {
		Registry   []struct{ Prefix, Location string }
		Registries struct{ Insecure, Block list }
	}
	if err := unmarshalTOML(file, data, &conf); err != nil {
		return err
	}
	prefixes := slices.Concat(conf.Registries.Insecure.Registries, conf.Registries.Block.Registries)
	for _, r := range conf.Registry {
		prefixes = append(prefixes, cmp.Or(r.Prefix, r.Location))
	}
	for _, p := range prefixes {
		c[strings.ToLower(strings.TrimRight(p, "/"))] = file
	}
	return nil
}

// file returns the file whose settings apply to a registry, "" if there is none. An entry for the
// registry itself would take precedence over these settings.
func (c configuredRegistries) file(name string) string {
	name = strings.ToLower(name)
	for _, prefix := range slices.Sorted(maps.Keys(c)) {
		if covers(prefix, name) {
			return c[prefix]
		}
	}
	return ""
}

// covers reports whether the clients apply the settings of a prefix to a registry.
func covers(prefix, name string) bool {
	if domain, wildcard := strings.CutPrefix(prefix, "*"); wildcard {
		host, _, _ := strings.Cut(name, "/")
		host, _, _ = strings.Cut(host, ":")
		return strings.HasSuffix(host, domain)
	}
	rest, ok := strings.CutPrefix(name, prefix)
	return ok && (rest == "" || rest[0] == '/' || rest[0] == ':')
}

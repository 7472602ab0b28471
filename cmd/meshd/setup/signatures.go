package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/textfile"
)

// A host may accept images only if they are signed. policy.json says for which images, and
// registries.d where the signatures are (containers-registries.d(5)). The clients look both up by the
// name that they pull from, which is the mirror's:
//
//   - Signatures in the registry itself (sigstore) are found if registries.d has the same settings for the
//     mirror. Setup adds them.
//   - Signatures on a server of their own (signedBy) are not: the clients ask that server for a path
//     that begins with the mirror's. So these images have no mirror.

const signaturesOwn = "etc/containers/registries.d/meshd.yaml"

// scopes has settings by scope: HOST[:PORT][/PATH], *.DOMAIN, or "" for all registries.
type scopes map[string]bool

// of returns the setting for a registry or a part of one. The longest scope that covers it counts.
func (s scopes) of(name string) (value, found bool) {
	longest := -1
	for scope, v := range s {
		if (scope == "" || covers(scope, name)) && len(scope) > longest {
			longest, value, found = len(scope), v, true
		}
	}
	return value, found
}

// below returns the scopes that are parts of name, in order.
func (s scopes) below(name string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(scope string) bool {
		return !strings.HasPrefix(scope, name+"/")
	})
}

// separatelySigned returns which images are accepted only with a signature that is on a server of its
// own.
func separatelySigned(h host) (scopes, error) {
	type requirements []struct{ Type string }
	var policy struct {
		Default    requirements
		Transports map[string]map[string]requirements
	}
	for _, dir := range h.settingsDirs(false) {
		file := filepath.Join(dir, "policy.json")
		data, err := readFile(file)
		if err != nil {
			return nil, err
		}
		if data == nil {
			continue
		}
		if err := json.Unmarshal(data, &policy); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		break
	}
	signed := func(all requirements) bool {
		return slices.ContainsFunc(all, func(r struct{ Type string }) bool {
			// A user's setup cannot add the mirror to the system's registries.d.
			return r.Type == "signedBy" || r.Type == "sigstoreSigned" && h.userDir != ""
		})
	}
	out := scopes{"": signed(policy.Default)}
	for scope, all := range policy.Transports["docker"] {
		out[withoutTag(strings.ToLower(scope))] = signed(all)
	}
	return out, nil
}

// withoutTag removes the tag or digest from a scope that is a single image.
func withoutTag(scope string) string {
	scope, _, _ = strings.Cut(scope, "@")
	if i := strings.LastIndexByte(scope, ':'); i > strings.LastIndexByte(scope, '/') && strings.Contains(scope, "/") {
		return scope[:i]
	}
	return scope
}

// attachments returns for which images the clients look for sigstore signatures in the registry.
func attachments(h host) (scopes, error) {
	out := scopes{}
	files, _ := filepath.Glob(h.path("etc/containers/registries.d/*.yaml")) // the pattern is valid
	for _, file := range files {
		data, err := readFile(file)
		if err != nil {
			return nil, err
		}
		var conf struct {
			Docker map[string]struct {
				Use *bool `yaml:"use-sigstore-attachments"`
			}
		}
		if err := textfile.UnmarshalYAML(data, &conf); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		for scope, c := range conf.Docker {
			if c.Use != nil && file != h.path(signaturesOwn) {
				out[withoutTag(strings.ToLower(scope))] = *c.Use
			}
		}
	}
	return out, nil
}

// signaturesPart returns the part that has the clients look for signatures at the mirrors of the given
// registries.
func signaturesPart(h host, mirrored []string) part {
	var lines []string
	at, err := attachments(h)
	add := func(name string, use bool) {
		path, pathErr := mirrorPath(name)
		err = errors.Join(err, pathErr)
		lines = append(lines, fmt.Sprintf("  %q:", h.addr+"/"+path), fmt.Sprintf("    use-sigstore-attachments: %v", use))
	}
	for _, name := range mirrored {
		if use, found := at.of(name); found {
			add(name, use)
		}
		for _, scope := range at.below(name) {
			add(scope, at[scope])
		}
	}
	return part{
		path: h.path(signaturesOwn), noBackup: true,
		add: func(old []byte) ([]byte, error) {
			if err != nil {
				return nil, err
			}
			if len(lines) == 0 {
				return removeBlock(old)
			}
			rest, _ := cutBlock(old)
			return insert(rest, len(rest), len(rest), block("", slices.Concat([]string{"docker:"}, lines), "")), nil
		},
		remove: removeBlock,
	}
}

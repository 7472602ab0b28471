// Package unit finds out how meshd's systemd service runs on this host, and checks whether it can
// start. The commands of meshd use it to say why no node responds, and join to find its files.
//
//	unit.go   the service's command line, user and environment
//	check.go  `meshd run --check` with those
package unit

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/node/config"
)

// Service describes how the service runs the node.
type Service struct {
	Args   daemons.Args // after `meshd run`
	Env    []string
	User   string   // "" for root
	Groups []string // in addition to those of the user
	// HoldsSockets means that systemd keeps ports open for the node's next start.
	HoldsSockets bool

	hasHiddenSettings bool // some come from variables that only systemd reads
}

// packaged is the service of deploy/meshd.service.
var packaged = Service{
	Args: daemons.Args{"--config", config.ServiceFile, "--data-dir", config.ServiceDataDir, "--mesh-key", config.ServiceMeshKey},
	User: "meshd",
}

// Find returns the service if all its settings are known, because a check with a part of them could
// find faults that the service does not have. If systemd does not know the service, but its settings
// file exists, Find assumes the service as it ships.
func Find(ctx context.Context) (s Service, ok bool) {
	if shown := show(ctx); strings.Contains(shown, "argv[]=") {
		s, ok = parse(shown)
		return s, ok && !s.hasHiddenSettings
	}
	_, err := os.Stat(config.ServiceFile)
	return packaged, err == nil
}

// Installed returns the service if systemd has one that starts `meshd run`.
func Installed(ctx context.Context) (s Service, ok bool) { return parse(show(ctx)) }

// IsMasked reports whether the operator has forbidden systemd to start the service.
func IsMasked(ctx context.Context) bool {
	return strings.Contains(daemons.Output(ctx, "systemctl", "show", "--property=LoadState", "meshd.service"), "=masked")
}

// show asks systemd for the service, so that changes by `systemctl edit` count.
func show(ctx context.Context) string {
	const properties = "ExecStart,Environment,EnvironmentFiles,User,SupplementaryGroups,NFileDescriptorStore"
	return daemons.Output(ctx, "systemctl", "show", "--property="+properties, "meshd.service")
}

// parse reads the output of `systemctl show`. ok is false unless the command is `meshd run`.
func parse(shown string) (s Service, ok bool) {
	properties := make(map[string]string)
	for line := range strings.Lines(shown) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		properties[name] = value
	}
	_, command, _ := strings.Cut(properties["ExecStart"], "argv[]=")
	command, _, _ = strings.Cut(command, " ; ")
	words := strings.Fields(command)
	if len(words) < 2 || filepath.Base(words[0]) != "meshd" || words[1] != "run" {
		return s, false
	}
	return Service{
		Args: words[2:], Env: splitQuoted(properties["Environment"]),
		User: properties["User"], Groups: strings.Fields(properties["SupplementaryGroups"]),
		HoldsSockets: cmp.Or(properties["NFileDescriptorStore"], "0") != "0",

		hasHiddenSettings: strings.Contains(command, "$") || properties["EnvironmentFiles"] != "",
	}, true
}

// splitQuoted splits at the spaces that are not in double quotes, and removes the quotes.
func splitQuoted(text string) []string {
	quoted := false
	words := strings.FieldsFunc(text, func(r rune) bool {
		if r == '"' {
			quoted = !quoted
		}
		return r == ' ' && !quoted
	})
	for i := range words {
		words[i] = strings.Trim(words[i], `"`)
	}
	return words
}

// Setting returns the value that a flag or a variable of the service gives to a setting, "" if none does.
func (s Service) Setting(name string) string {
	variable := "MESHD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	values := slices.Concat(daemons.Args(s.Env).Values(variable), s.Args.Values("--"+name))
	slices.Reverse(values) // the last one counts
	return cmp.Or(values...)
}

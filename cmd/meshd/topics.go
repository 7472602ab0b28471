package main

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// topics groups and orders the settings of `meshd run`, for --help and docs/configuration.md.
// Every setting that is not hidden needs a topic.
// Run `make generate` after a change.
var topics = []struct {
	title string
	flags []string
	pages []string // of the manual, with more about the topic
}{
	{
		title: "General",
		flags: []string{"config", "data-dir", "log-level", "log-format"},
		pages: []string{"docs/install.md", "docs/admin.md"},
	},
	{
		title: "Joining a mesh",
		flags: []string{"mesh-key", "bootstrap", "allow-peers", "operator-public"},
		pages: []string{"docs/mesh.md"},
	},
	{
		title: "Connections between nodes",
		flags: []string{"p2p-addr", "data-addr", "advertise-addr", "advertise-data-port", "data-plaintext"},
		pages: []string{"docs/mesh.md"},
	},
	{
		title: "Zones",
		flags: []string{"zone", "zone-from", "keep-in-zone"},
		pages: []string{"docs/mesh.md"},
	},
	{
		title: "Clients",
		flags: []string{"mirror-addr", "proxy-rule", "range-rest"},
		pages: []string{"docs/clients.md", "docs/proxy.md", "docs/lazy.md"},
	},
	{
		title: "Disk",
		flags: []string{"cache-size", "cache-low", "min-free", "free-target", "scrub-rate", "containerd-content"},
		pages: []string{"docs/disk.md"},
	},
	{
		title: "Bandwidth",
		flags: []string{"download-limit", "upload-limit", "origin-limit", "zone-limit", "wait-for-peers"},
		pages: []string{"docs/limits.md", "docs/slow-pulls.md"},
	},
	{
		title: "Registries",
		flags: []string{"registry", "default-registry", "mirrors-from", "setup-dir", "host-resolv-conf", "tag-ttl", "tag-share", "access-ttl", "refusal-ttl"},
		pages: []string{"docs/registries.md"},
	},
	{
		title: "Registry outages",
		flags: []string{"stale", "stale-private", "tag-peers", "share-grants", "vouch"},
		pages: []string{"docs/outage.md", "docs/security.md"},
	},
	{
		title: "Seeds",
		flags: []string{"seed", "seed-private", "seed-storage", "seed-tunnel", "seed-tunnel-allow"},
		pages: []string{"docs/seed.md"},
	},
	{
		title: "Preheating",
		flags: []string{"preheat-image", "runtime-socket"},
		pages: []string{"docs/preheat.md"},
	},
	{
		title: "Webhooks",
		flags: []string{"preheat-addr", "preheat-auth", "preheat-cert", "preheat-key", "preheat-rule", "preheat-platform"},
		pages: []string{"docs/preheat.md"},
	},
	{
		title: "Models and files",
		flags: []string{"models-addr", "files-allow", "gateway-allow", "files-ca"},
		pages: []string{"docs/models.md", "docs/files.md"},
	},
	{
		title: "Admin API and metrics",
		flags: []string{"admin-addr", "admin-token-file", "admin-cert", "admin-key", "metrics-addr"},
		pages: []string{"docs/api.md", "docs/admin.md"},
	},
}

// groupByTopic groups and sorts the flags of `meshd run` as topics lists them. Flags without a
// topic come first.
func groupByTopic(k *kong.Kong) error {
	flags := runFlags(k.Model)
	var order []string
	for _, t := range topics {
		order = append(order, t.flags...)
		group := &kong.Group{Key: t.title, Title: t.title + " (see " + strings.Join(t.pages, ", ") + "):"}
		for _, f := range flags {
			if slices.Contains(t.flags, f.Name) {
				f.Group = group
			}
		}
	}
	slices.SortStableFunc(flags, func(a, b *kong.Flag) int {
		return slices.Index(order, a.Name) - slices.Index(order, b.Name)
	})
	return nil
}

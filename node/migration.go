package node

import (
	"slices"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/migrate"
)

// newMigration returns the migration of what earlier releases have left in the data dir.
func newMigration(cfg *config.Config, last *savedTags) *migrate.Migration {
	m := &migrate.Migration{Listed: func() []string { return listedRegistries(cfg) }}
	if !last.file.WasMigrated() {
		m.Old = &migrate.Old{HasTags: last.exists, Records: last.saved.Records}
	}
	if cfg.Store.SeedStorage != "" {
		m.Bucket = migrate.ReadBucketNames(inDataDir(cfg, config.BucketNamesFile))
	}
	return m
}

// listedRegistries returns the registries that the settings name or that `meshd setup` has allowed.
// The default registry and the hub are always among them.
func listedRegistries(cfg *config.Config) []string {
	setup, _ := clientsetup.ReadAll(cfg.Origin.SetupDir) // a file that cannot be read allows nothing
	listed := append(setup.Allowed, oci.Canonical(cfg.Mirror.DefaultRegistry), oci.EncodedModelHub)
	for _, r := range cfg.Origin.Registries {
		listed = append(listed, oci.Canonical(r.Host))
	}
	slices.Sort(listed)
	return slices.Compact(listed)
}

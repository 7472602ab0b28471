package node

import (
	"os"

	"github.com/meshd-project/meshd/mirror/names/grants"
	"github.com/meshd-project/meshd/mirror/names/tags"
	"github.com/meshd-project/meshd/node/config"
)

// grantsConfig says where the mirror saves its grants: which credentials the registries have
// accepted or refused.
func grantsConfig(cfg *config.Config, id *identity) grants.Config {
	file := grants.File(inDataDir(cfg, config.GrantsFile))
	wanted := cfg.Mirror.StalePrivate > 0
	if !wanted || !lastRunSavedGrants(cfg) {
		if err := file.Discard(); err != nil {
			log.Warnw("cannot remove the outdated grants file: delete it and restart", "err", err)
			wanted = false
		}
	}
	if !wanted {
		return grants.Config{}
	}
	return grants.Config{Storage: file, Key: id.derivedKey(forGrants), Share: cfg.Mirror.ShareGrants}
}

// lastRunSavedGrants reports whether the last run has kept the grants file up to date. An earlier
// release has not, because it saves no refusals.
func lastRunSavedGrants(cfg *config.Config) bool {
	f, err := os.Open(inDataDir(cfg, config.TagsFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return tags.HasGrantsMark(f)
}

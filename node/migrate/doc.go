// Package migrate brings a data directory of formats 1 to 3 to format 4, in which every blob is named
// by its registry and its digest.
//
// It decides which names an old blob gets (plan.go), and package store renames the files. An old
// public blob has no registry. It goes to each registry that a saved record or a pin names for it,
// also through manifests. The others go to a registry that root has listed, when that is needed.
//
// Only the records of earlier releases count. Today anybody can make the node save a record, by
// pulling a manifest from a registry of their own. So the tags file says when its records are used
// up (tags.File.Migrated). Earlier releases drop that mark, so an upgrade after a downgrade migrates
// again.
package migrate

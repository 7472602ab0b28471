// Package setup is `meshd setup` and `meshd ca`. It changes the configuration of container clients
// on this host so that they pull through meshd, and undoes the change.
//
// # Files
//
//	command.go      the commands, and the order in which a change is made
//	part.go         part: what is added to a file; edit: the old and new content
//	file.go         reading, replacing and backing up files
//	encoding.go     edits of files with a byte-order mark
//	mirrors.go      where meshd belongs among the mirrors that a client has
//	docker.go       the installations of docker, and their settings
//	daemonjson.go   edits of its daemon.json
//	dockerhosts.go  its certs.d, which must not switch other settings off
//	rootless.go     how a rootless docker reaches the mirror
//	hosts.go        hosts.toml, which containerd and docker read
//	containerd.go   config_path in containerd's config.toml
//	untilstopped.go keeping the setup of a pod in place
//	imports.go      config.toml with the files that it imports
//	registries.go   registries.conf.d of podman, buildah, skopeo and CRI-O
//	signatures.go   policy.json and registries.d: signed images of the same clients
//	block.go        edits of TOML files that leave all other bytes as they are
//	probe.go        checking that the mirror answers
//	ca.go           meshd ca
//
// # How a change is made
//
// All edits are computed before the first file is written, and the new content is parsed to check
// that nothing else has changed. Each file is replaced in one step and keeps its mode and owner;
// the old content stays beside it as a backup. A second run changes nothing. --undo restores the
// backup if the file is still what setup has written. If somebody has edited it since, only what
// setup had added is removed.
//
// # What it refuses
//
// If a file does not parse, or cannot be changed safely, setup leaves it alone and prints what to
// write where. It never starts or stops a service, but prints the command for that.
package setup

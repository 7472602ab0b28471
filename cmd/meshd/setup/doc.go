// Package setup is `meshd setup` and `meshd ca`. It changes the configuration of container clients
// on this host so that they pull through meshd, and undoes the change. It also finds out which
// pulls would still bypass meshd.
//
// # Files
//
// The commands, and how any change is made:
//
//	command.go          the commands and their flags
//	named.go            --registry and --credentials
//	expiry.go           which logins end too soon to be copied
//	host.go             the machine, and the node on it
//	apply.go            the order in which a change is made
//	part.go             part: what is added to a file; edit: the old and new content
//	file.go, access.go  reading, replacing and backing up files; their owners and modes
//	link.go             parts that are symbolic links
//	encoding.go         edits of files with a byte-order mark
//	block.go            edits of TOML files that leave all other bytes as they are
//	mirrors.go          where meshd belongs among the mirrors that a client has
//	record.go           what setup tells the node
//	allow.go            which registries it allows; meshd setup registry
//	needsroot.go        what a user without sudo is told
//	probe.go            --check, and whether the mirror responds
//	ca.go               meshd ca
//	move.go             meshd setup move: from one of the node's two ports to the other
//	movelogins.go       the copies of podman's logins for the new port
//
// docker and containerd:
//
//	docker.go           meshd setup docker
//	dockerinstall.go    the installations of docker, and their settings
//	daemonjson.go       edits of its daemon.json
//	dockerhosts.go      its certs.d, which must not switch other settings off
//	dockerproxy.go      --proxy
//	rootless.go         how a rootless docker reaches the mirror
//	sealedlogin.go      the login of such a docker
//	folders.go          which folder of certs.d applies to a registry
//	hosts.go            _default/hosts.toml
//	registryhosts.go    the hosts.toml of one registry, and the login in it
//	certificates.go     the certificates that a hosts.toml has to name; meshd setup certificates
//	copies.go           the copies of them, which outlast a renamed or removed certificate
//	tokenhost.go        the table with which builds still reach the registry's token server
//	nerdctl.go          the links with which nerdctl still finds a registry's folder
//	containerd.go       config_path in containerd's config.toml
//	imports.go          config.toml with the files that it imports
//	untilstopped.go     keeping the setup of a pod in place
//
// podman, buildah, skopeo and CRI-O:
//
//	registries.go       mirrors in registries.conf.d
//	registriesconf.go   the entries that the user has there
//	override.go         --override
//	signatures.go       policy.json and registries.d
//
// The files below find out which way pulls take, for setup and for `meshd doctor`. Only a pull by
// the real client proves a route. The client's files only give the reason for a bypass, and the
// remedy:
//
//	route.go            Route; routetable.go prints the table of routes
//	prove.go            a client pulls a made-up image, and the node says what has arrived
//	clients.go          the clients that can be asked
//	runtimes.go         which of them the host has
//	caller.go           those of the user who has run sudo
//	nodeprobe.go        whether the node can read from the registry
//	hostsroute.go       the faults of a hosts.toml; dockerroute.go, containerdroute.go and
//	                    containersroute.go have those of each client
//	dockerlogin.go      the remedy for docker's private pulls
//	logins.go           at which registries the host's users are logged in
//	offer.go            which of them `meshd join` offers to set up
//	planned.go          the files as they would be after --dry-run
//
// # How a change is made
//
// All edits are computed before the first file is written, and the new content is parsed to check
// that nothing else has changed. Each file is replaced in one step and keeps its mode and owner;
// the old content stays beside it as a backup. A second run changes nothing, unless it seals a
// login again. --undo restores the backup if the file is still what setup has written. If somebody
// has edited it since, only what setup had added is removed.
//
// # What it refuses
//
// If a file does not parse, or cannot be changed safely, setup leaves it alone and prints what to
// write where. It never starts or stops a service, but prints the command for that.
package setup

// Package join is `meshd invite` and `meshd join`, which connect a host to a mesh.
//
//	invite.go        meshd invite
//	invitation.go    the line that it prints, and that join reads
//	join.go          meshd join: the order of its steps
//	terminal.go      reading the invitation, and asking questions
//	addresses.go     which of the invitation's addresses become `bootstrap`
//	host.go          where this host's node has its files, and its systemd service
//	change.go        writing the files, and putting them back
//	settingsfile.go  edits of meshd.yaml that leave all other lines as they are
//	wait.go          waiting for a peer, and doctor's reasons if none comes
//	clients.go       offering `meshd setup`, and the reloads that it asks for
//	verdict.go       the last line: the size of the mesh, and whose pulls use it
//
// Join checks the invitation and the settings before it writes anything. If the node then finds no
// peer, join puts the old files back. It sets up clients only once the node is in the mesh and its
// ports are open.
package join

// Package systemd lets clients continue their downloads when the service restarts or crashes. It
// leaves their sockets to the next process, in systemd's file descriptor store.
//
//	notify.go     messages to systemd
//	store.go      the stored sockets, each with a note for the next process
//	listeners.go  listening sockets: new connections wait in the kernel's queue
//	requests.go   connections whose clients would give up if they were closed
//
// A socket unit would not do. A connection would start a stopped service, the addresses would have
// to stand in the unit too, and it holds no open connections.
//
// # What the unit does
//
// deploy/meshd.service names a directory for the notes in FD_STORE_DIRECTORY, and keeps it across
// restarts. Without that variable nothing is stored.
//
// Before the SIGTERM of a restart, the unit creates the entry "restarting" in that directory.
//
// systemd closes the stored sockets when the service has stopped, but not while it keeps failing.
// So after the second failure the unit removes every socket that has a note.
package systemd

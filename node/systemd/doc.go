// Package systemd lets clients continue their downloads when the service restarts or crashes. It
// leaves their sockets to the next process, in systemd's file descriptor store.
//
//	notify.go     messages to systemd
//	process.go    whether systemd is the parent of this process, and which sockets have arrived
//	store.go      the stored sockets, each with a note for the next process
//	listeners.go  listening sockets: new connections wait in the kernel's queue
//	requests.go   connections whose clients would give up if they were closed
//
// A socket unit would not work here. A connection would start a stopped service, the unit would
// have to repeat the addresses, and it cannot hold open connections.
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
//
// # Wrappers
//
// A process stores nothing if ExecStart runs a wrapper that stays its parent. systemd would pass
// the sockets to the wrapper, which may keep them from its child and so block the ports. The
// wrapper may also outlive its child, and clients would then wait at a port that nobody serves.
//
// The store may still have sockets from before the wrapper was added, and a wrapper that calls
// exec may close them. So each process has systemd close the sockets that have not reached it.
package systemd

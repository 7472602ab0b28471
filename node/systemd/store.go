package systemd

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	directoryEnv = "FD_STORE_DIRECTORY"
	restartMark  = "restarting"
	// maxUntaken is how long clients wait for a start that hangs.
	maxUntaken = 5 * time.Second
	// maxPortWait is how long a start waits for systemd to close a listening socket.
	maxPortWait = time.Second
)

// Store is the file descriptor store of the service. A nil Store stores nothing.
//
// The note of a socket is a file with the socket's name. A socket without a note counts as removed,
// whether or not systemd has got that message.
type Store struct {
	dir     string
	stalled atomic.Bool // systemd reads no messages, as during a long daemon-reload

	mu        sync.Mutex
	inherited map[string]*os.File // by name, until they are taken
}

// OpenStore returns the store with the sockets of the previous process, nil if the unit has no
// store. Call it before starting child processes, which would inherit the sockets. Those that are
// not taken within maxUntaken are closed.
//
// Behind a wrapper it empties the store, and returns nil and an error that is meant for the log.
func OpenStore() (*Store, error) {
	dir := os.Getenv(directoryEnv)
	if dir == "" || os.Getenv("NOTIFY_SOCKET") == "" {
		return nil, nil
	}
	s := newStore(dir, passedFiles())
	if !startedBySystemd() {
		s.discardUntaken()
		return nil, errWrapped
	}
	time.AfterFunc(maxUntaken, s.discardUntaken)
	return s, nil
}

// newStore takes the result of passedFiles.
func newStore(dir string, passed map[string]*os.File) *Store {
	s := &Store{dir: dir, inherited: make(map[string]*os.File)}
	_ = os.Remove(filepath.Join(dir, restartMark))
	_ = os.MkdirAll(s.path(""), 0o700) // put reports the error
	lost := make(map[string]struct{})
	notes, _ := os.ReadDir(s.path(""))
	for _, note := range notes {
		lost[note.Name()] = struct{}{}
	}
	for name, f := range passed {
		if f == nil {
			lost[name] = struct{}{}
			continue
		}
		s.inherited[name] = f
		delete(lost, name)
	}
	s.removeLost(slices.Sorted(maps.Keys(lost)))
	return s
}

// removeLost has systemd close the sockets that have not reached this process, and waits until
// their ports are free. If that fails, their notes stay, so that the unit and the next process can
// try again.
func (s *Store) removeLost(names []string) {
	for _, name := range names {
		if notifyRemoved(name) != nil {
			return
		}
	}
	deadline := time.Now().Add(maxPortWait)
	for _, name := range names {
		if s.awaitFreePort(name, deadline) {
			s.removeNote(name)
		}
	}
}

// discardUntaken closes the inherited sockets that were not taken, so that the waiting clients go
// to the registry. It holds the lock throughout, because a start that continues meanwhile needs
// the ports and the names.
func (s *Store) discardUntaken() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, f := range s.inherited {
		s.discard(name, f)
		_ = f.Close()
		delete(s.inherited, name)
	}
}

// discard removes a socket and frees its port, without waiting for systemd to close its copy.
func (s *Store) discard(name string, f *os.File) {
	_ = withFD(f, func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_RDWR) })
	s.remove(name)
}

// Restarting reports whether systemd stops this process in order to start another.
func (s *Store) Restarting() bool {
	if s == nil {
		return false
	}
	_, err := os.Stat(filepath.Join(s.dir, restartMark))
	return err == nil
}

// path returns where the note of a socket is.
func (s *Store) path(name string) string { return filepath.Join(s.dir, "sockets", name) }

// put stores a socket with a note.
func (s *Store) put(name, note string, socket syscall.Conn) error {
	err := s.writeNote(name, note)
	if err == nil {
		err = withFD(socket, func(fd int) error { return Notify("FDSTORE=1\nFDNAME="+name, fd) })
	}
	if err != nil {
		s.removeNote(name)
	}
	return err
}

func (s *Store) writeNote(name, note string) error {
	return os.WriteFile(s.path(name), []byte(note), 0o600)
}

func (s *Store) removeNote(name string) { _ = os.Remove(s.path(name)) }

// remove makes systemd close its copy of a socket. If systemd is busy, that happens later.
func (s *Store) remove(name string) {
	s.removeNote(name)
	err := notifyRemoved(name)
	stalled := errors.Is(err, os.ErrDeadlineExceeded)
	s.stalled.Store(stalled)
	if stalled {
		go s.remove(name)
	}
}

func notifyRemoved(name string) error { return Notify("FDSTOREREMOVE=1\nFDNAME=" + name) }

// take returns the inherited sockets whose names have a prefix. The caller closes them.
func (s *Store) take(prefix string) map[string]*os.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := make(map[string]*os.File)
	for name, f := range s.inherited {
		if strings.HasPrefix(name, prefix) {
			taken[name] = f
			delete(s.inherited, name)
		}
	}
	return taken
}

func withFD(socket syscall.Conn, use func(fd int) error) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var useErr error
	err = raw.Control(func(fd uintptr) { useErr = use(int(fd)) })
	return errors.Join(err, useErr)
}

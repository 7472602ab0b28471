package systemd

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	directoryEnv = "FD_STORE_DIRECTORY"
	restartMark  = "restarting"
	firstFD      = 3 // of those that systemd passes, see sd_listen_fds(3)
	// maxUntaken is how long clients wait for a start that hangs.
	maxUntaken = 5 * time.Second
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
func OpenStore() *Store {
	dir := os.Getenv(directoryEnv)
	if dir == "" || os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}
	s := newStore(dir, passedFiles())
	time.AfterFunc(maxUntaken, s.discardUntaken)
	return s
}

func newStore(dir string, inherited map[string]*os.File) *Store {
	s := &Store{dir: dir, inherited: inherited}
	_ = os.Remove(filepath.Join(dir, restartMark))
	_ = os.MkdirAll(s.path(""), 0o700) // put reports the error
	entries, _ := os.ReadDir(s.path(""))
	for _, e := range entries {
		if inherited[e.Name()] == nil {
			s.removeNote(e.Name())
		}
	}
	return s
}

// discardUntaken sends the waiting clients away, so that they go to the registry. It holds the lock
// throughout, because a start that goes on needs the ports and the names.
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

// passedFiles returns the files that systemd has passed to this process, and hides them from child
// processes.
func passedFiles() map[string]*os.File {
	names := os.Getenv("LISTEN_FDNAMES")
	if names == "" || os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil
	}
	files := make(map[string]*os.File)
	for i, name := range strings.Split(names, ":") {
		syscall.CloseOnExec(firstFD + i)
		files[name] = os.NewFile(uintptr(firstFD+i), name)
	}
	for _, name := range []string{"LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"} {
		_ = os.Unsetenv(name)
	}
	return files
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
	err := Notify("FDSTOREREMOVE=1\nFDNAME=" + name)
	stalled := errors.Is(err, os.ErrDeadlineExceeded)
	s.stalled.Store(stalled)
	if stalled {
		go s.remove(name)
	}
}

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

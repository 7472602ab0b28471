package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// disk has those file operations that can lose data or fail on a full disk. Tests replace it to
// inject faults: a call may fail without effect, or have its effect and return an error all the
// same. Calls may come from any goroutine.
type disk interface {
	// Open opens a file with the flags of os.OpenFile, mode 0600.
	Open(name string, flag int) (file, error)
	Rename(from, to string) error
	// Link makes a hard link.
	Link(from, to string) error
	// Remove deletes a file. It is no error if the file does not exist.
	Remove(name string) error
	// SyncDir makes the entries of a directory durable.
	SyncDir(name string) error
	// Free returns the free and the total bytes of the file system.
	Free(name string) (free, total int64, err error)
}

// file is an open file of a disk.
type file interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	// Sync makes the content durable. After an error the content on disk is unknown: the store
	// gives up the file.
	Sync() error
	Stat() (fs.FileInfo, error)
	// Allocate sets the length of the file to size bytes. It returns true if it has also reserved
	// disk blocks for all of them.
	Allocate(size int64) (bool, error)
	// Deallocate gives the disk blocks of a range back. The range then reads as zeros.
	Deallocate(off, n int64) error
	// Flush asks the system to start writing the file to disk. Nothing is durable before Sync.
	Flush()
	// WriteOut writes a range to disk and waits for that. An error is like one of Sync.
	WriteOut(off, n int64) error
}

// openFile opens a regular file. O_NONBLOCK has no effect on such a file, but without it package os
// sets and clears that flag with four system calls. That matters because some files are opened once
// for each piece.
func openFile(name string, flag int) (*os.File, error) {
	return os.OpenFile(name, flag|syscall.O_NONBLOCK, 0o600)
}

type osDisk struct{}

func (osDisk) Open(name string, flag int) (file, error) {
	f, err := openFile(name, flag)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (osDisk) Rename(from, to string) error { return os.Rename(from, to) }

func (osDisk) Link(from, to string) error { return os.Link(from, to) }

func (osDisk) Remove(name string) error {
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (osDisk) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func (osDisk) Free(name string) (free, total int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(name, &st); err != nil {
		return 0, 0, err
	}
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize), nil
}

type osFile struct{ *os.File }

// bytesOnDisk returns how many bytes of a file have disk blocks.
func bytesOnDisk(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return min(st.Blocks*512, info.Size())
	}
	return info.Size()
}

// noSpace wraps err in ErrNoSpace if it says that the disk or a quota is full, and else returns it
// unchanged.
func noSpace(err error) error {
	if isNoSpace(err) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	return err
}

func isNoSpace(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
}

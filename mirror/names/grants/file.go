package grants

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshd-project/meshd/internal/atomicfile"
)

// Storage is the file of a Store. Tests implement it to cut the power.
type Storage interface {
	// Read returns nil if there is no file. It fails if the file may not be written: the last
	// run may then have failed to save a refusal.
	Read() ([]byte, error)
	// WriteAt does not wait for the disk. The other methods do.
	WriteAt(data []byte, offset int) error
	Sync() error
	Replace(data []byte) error
	// Discard empties the file, if there is one. An empty file counts as damaged.
	Discard() error
}

// File is the Storage at a path.
type File string

const maxFileSize = 64 << 20 // bytes that are read

// Read implements Storage.
func (f File) Read() (data []byte, err error) {
	err = f.use(func(file *os.File) error {
		data, err = io.ReadAll(io.LimitReader(file, maxFileSize))
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// WriteAt implements Storage.
func (f File) WriteAt(data []byte, offset int) error {
	return f.use(func(file *os.File) error {
		_, err := file.WriteAt(data, int64(offset))
		return err
	})
}

// Sync implements Storage.
func (f File) Sync() error { return f.use((*os.File).Sync) }

// Replace implements Storage.
func (f File) Replace(data []byte) error { return atomicfile.Write(string(f), data, 0o600) }

// Discard implements Storage. If it cannot empty the file, it removes the file.
func (f File) Discard() error {
	err := f.use(func(file *os.File) error { return errors.Join(file.Truncate(0), file.Sync()) })
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(os.Remove(string(f)), atomicfile.SyncDir(filepath.Dir(string(f))))
}

func (f File) use(do func(*os.File) error) error {
	file, err := os.OpenFile(string(f), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(do(file), file.Close())
}

package formats

import (
	"archive/tar"
	"compress/gzip"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Last is the newest format that has an archive.
const Last = 3

//go:embed testdata
var archives embed.FS

// Unpack writes the directories of a format into dir. Files keep their modes and times, which have a
// meaning for the store.
func Unpack(format int, dir string) error {
	f, err := archives.Open(fmt.Sprintf("testdata/%d.tar.gz", format))
	if err != nil {
		return err
	}
	defer f.Close()
	plain, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	for files := tar.NewReader(plain); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := unpackFile(filepath.Join(dir, h.Name), h, files); err != nil { //nolint:gosec // the archives are our own
			return err
		}
	}
}

func unpackFile(path string, h *tar.Header, content io.Reader) error {
	if h.Typeflag == tar.TypeDir {
		return os.MkdirAll(path, 0o700)
	}
	data, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(path, data, 0o600), os.Chmod(path, h.FileInfo().Mode()), os.Chtimes(path, h.ModTime, h.ModTime))
}

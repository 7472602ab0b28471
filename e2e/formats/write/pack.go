package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// leftOut are the files that are about this machine, and those that a node makes again.
var leftOut = []string{"machine", "peers", "lock", "ca.crt", "ca.key", "admin.token"}

// pack writes the archive of dir. It fails if a file names this machine or the directory work.
func pack(w io.Writer, dir, work string) error {
	hostname, err := os.Hostname()
	if err != nil {
		return err
	}
	local := regexp.MustCompile(`"` + regexp.QuoteMeta(hostname) + `"|` + regexp.QuoteMeta(work))
	compressed, _ := gzip.NewWriterLevel(w, gzip.BestCompression) // the level is valid
	archive := tar.NewWriter(compressed)
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, f fs.DirEntry, err error) error {
		if err != nil || name == "." || slices.Contains(leftOut, f.Name()) {
			return err
		}
		info, err := f.Info()
		if err != nil {
			return err
		}
		h := &tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime()}
		if f.IsDir() {
			return archive.WriteHeader(h)
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		if found := local.Find(data); found != nil {
			return fmt.Errorf("%s has %q", name, found)
		}
		h.Typeflag, h.Size = tar.TypeReg, int64(len(data))
		if err := archive.WriteHeader(h); err != nil {
			return err
		}
		_, err = io.Copy(archive, bytes.NewReader(data))
		return err
	})
	return errors.Join(err, archive.Close(), compressed.Close())
}

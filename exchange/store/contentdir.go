package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/opencontainers/go-digest"
)

// contentDir is a directory of blobs named blobs/ALG/HEX, as in an OCI image layout. Another
// program writes and deletes its files, for example containerd's content store. By the rules of
// such directories a file that exists is complete. It may be gone at any time, but an open file
// stays readable.
type contentDir struct{ dir string }

// openContentDir returns the contentDir in dir, after it has checked that dir/blobs/sha256 can be
// read. It also accepts the content store of a containerd that has not pulled anything yet: that
// one has only a directory "ingest" or, with containerd 2, nothing but its name.
func openContentDir(dir string) (*contentDir, error) {
	f, err := os.Open(filepath.Join(dir, "blobs", string(digest.SHA256)))
	if errors.Is(err, fs.ErrNotExist) {
		sign := filepath.Join(dir, "ingest")
		if filepath.Base(dir) == "io.containerd.content.v1.content" {
			sign = dir
		}
		if info, statErr := os.Stat(sign); statErr == nil && info.IsDir() {
			return &contentDir{dir}, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("no blobs directory in %s: %w", dir, err)
	}
	defer f.Close()
	if _, err := f.Readdirnames(1); err != nil && err != io.EOF {
		return nil, fmt.Errorf("no blobs directory in %s: %w", dir, err)
	}
	return &contentDir{dir}, nil
}

// path returns the name of the file that has a blob's content.
func (l *contentDir) path(d digest.Digest) string {
	content, _ := Content(d)
	return filepath.Join(l.dir, "blobs", string(content.Algorithm()), content.Encoded())
}

// list returns the digests of all files.
func (l *contentDir) list() (map[digest.Digest]bool, error) {
	out := make(map[digest.Digest]bool)
	for _, a := range algorithms {
		files, err := readDir(filepath.Join(l.dir, "blobs", string(a)))
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			out[digest.NewDigestFromEncoded(a, f.Name())] = f.Type().IsRegular()
		}
	}
	return out, nil
}

// stat describes the file of a blob. ErrNotFound if there is no regular file: symbolic links are not
// followed.
func (l *contentDir) stat(d digest.Digest) (fs.FileInfo, error) {
	info, err := os.Lstat(l.path(d))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return nil, ErrNotFound
	}
	return info, err
}

package node

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshd-project/meshd/node/config"
)

// inDataDir returns the path of a file in the data dir.
func inDataDir(cfg *config.Config, name string) string { return filepath.Join(cfg.DataDir, name) }

// makeDataDir makes the data dir if it does not exist, and keeps other users from writing to it.
func makeDataDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return explainDataDir(dir, fmt.Errorf("--data-dir: %w", err))
	}
	return denyOthersWriting(dir)
}

// explainDataDir returns an error that says what to do if this user may not write to the data
// directory, else err.
func explainDataDir(dir string, err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return cmp.Or(checkWritable(dir), err)
}

// denyOthersWriting removes the write permission of other users from a directory that existed
// already. If it may not do so, because another user owns the directory, it only logs a warning.
func denyOthersWriting(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	mode := info.Mode().Perm()
	if mode&0o022 == 0 {
		return nil
	}
	if err := os.Chmod(dir, mode&^0o022); err != nil {
		log.Warnw("other users can write to the data dir", "dir", dir, "mode", mode.String(), "err", err)
	}
	return nil
}

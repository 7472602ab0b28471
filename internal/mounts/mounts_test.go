package mounts

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/procfs"
)

func TestWatchEndsOnlyIfAMountedFolderIsReplaced(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	certs, file := dir+"/certs.d", dir+"/daemon.json"
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name, mountPoint, laterRoot string
		laterErr, want              error
	}{
		{"unchanged", certs, "/source", nil, nil},
		{"renamed", certs, "/old", nil, ReplacedError(certs)},
		{"deleted", certs, "/source//deleted", nil, ReplacedError(certs)},
		{"the folder above", dir, "/old", nil, ReplacedError(certs)},
		{"another folder", dir + "/certs", "/old", nil, nil},
		{"a file", file, "/source//deleted", nil, nil},
		{"the root file system", "/", "/old", nil, nil},
		{"a top-level folder such as /etc", "/" + strings.Split(dir, "/")[1], "/old", nil, nil},
		{"unmounted", certs, "", nil, nil},
		{"the table cannot be read", certs, "", os.ErrPermission, nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				table := func() ([]*procfs.MountInfo, error) {
					if time.Since(began) < time.Minute {
						return []*procfs.MountInfo{{MountPoint: row.mountPoint, Root: "/source"}}, nil
					}
					if row.laterRoot == "" {
						return nil, row.laterErr
					}
					return []*procfs.MountInfo{{MountPoint: row.mountPoint, Root: row.laterRoot}}, nil
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute+checkInterval)
				defer cancel()
				err := find(table, []string{file, certs}).Watch(ctx, func(ctx context.Context) error {
					<-ctx.Done()
					return nil
				})
				if early := ctx.Err() == nil; !errors.Is(err, row.want) || early != (row.want != nil) {
					t.Errorf("got %v after %v, want %v", err, time.Since(began), row.want)
				}
			})
		})
	}
}

// Package unpack finds out whether container clients can unpack layers with a faster program than their
// own gzip.
package unpack

import (
	"os"
	"path/filepath"
)

// Advice says what to install so that the clients of a host unpack layers faster, "" if there is nothing
// to do. root is the root directory of the host. docker and containerd use unpigz if it is installed, and
// containerd 2 also igzip.
func Advice(root string) string {
	docker, containerd := installed(root, "dockerd"), installed(root, "containerd")
	switch {
	case installed(root, "unpigz"), !docker && !containerd:
		return ""
	case installed(root, "igzip") && !docker:
		return ""
	}
	return "install the packages pigz and isal: docker and containerd unpack layers faster with them"
}

// installed reports whether a program is where packages and administrators put it.
func installed(root, program string) bool {
	for _, dir := range []string{"usr/bin", "usr/sbin", "usr/local/bin", "usr/local/sbin"} {
		if _, err := os.Stat(filepath.Join(root, dir, program)); err == nil {
			return true
		}
	}
	return false
}

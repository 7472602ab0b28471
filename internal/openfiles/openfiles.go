// Package openfiles recognizes errors that mean that this process or its host has run out of file
// descriptors. Such an error says nothing about the server that was to be reached.
package openfiles

import (
	"errors"
	"net"
	"strings"
	"syscall"
)

// Problem tells clients and operators what has happened, and Remedy what to do about it.
const (
	Problem = "this node has too many open files"
	Remedy  = "raise meshd's limit (LimitNOFILE= or ulimit -n), or the host's (fs.file-max)"
)

// Exhausted reports whether err was caused by a lack of file descriptors.
func Exhausted(err error) bool {
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return true
	}
	// A DNSError keeps only the text of its cause. The text of ENFILE begins with that of EMFILE.
	lookup, ok := errors.AsType[*net.DNSError](err)
	return ok && strings.Contains(lookup.Err, syscall.EMFILE.Error())
}

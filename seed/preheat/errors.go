package preheat

import (
	"errors"
	"fmt"
	"strings"

	"github.com/meshd-project/meshd/exchange/store"
)

// Kinds of errors, for errors.Is.
var (
	ErrInvalid  = errors.New("invalid")              // malformed request
	ErrUnlisted = errors.New("registry not allowed") // neither by this node's configuration nor by setup
	ErrNotFound = errors.New("no such job")
	ErrUnknown  = errors.New("no such image")                                // the registry does not have it
	ErrDenied   = errors.New("refused by the registry")                      // credentials missing, wrong or expired
	ErrPlatform = errors.New("no such platform")                             // the index lists others
	ErrNoNode   = errors.New("no such node")                                 // the scope matches no node
	ErrBusy     = errors.New("too many preheats at once")                    // try again later
	ErrAway     = errors.New("the node that started the job is unreachable") // it may restart
	ErrClosed   = errors.New("preheat is stopping")
)

// Further errors that Blobs.Fetch returns. They are permanent: a retry does not help.
var (
	ErrNoRoom  = errors.New("no room on the disk")
	ErrCorrupt = errors.New("blob digest mismatch")
	ErrUnpack  = errors.New("not unpacked") // the host's runtime did not unpack it, or may not be asked
)

// Further reasons why a node cannot keep an image.
var (
	ErrNotStored   = errors.New("cannot write the list of kept images")
	ErrNotInScope  = errors.New("the node is not in the scope for which the image is kept")
	errCredentials = errors.New("cannot read the node's credentials")
)

// errNotKept is put in front of the error of Config.Confirm.
var errNotKept = errors.New("got the image, but cannot keep it")

// ErrSkipped means that an image is not meant for a host, which is no failure.
var ErrSkipped = errors.New("skipped")

func skipped(why error) error { return fmt.Errorf("%w: %w", ErrSkipped, why) }

// maxReason is the maximum length of a stored error message in bytes.
const maxReason = 500

// clip makes an error message a reason: it names blobs by their digests, and has at most maxReason bytes.
func clip(s string) string { return Shorten(store.WithDigests(s), maxReason) }

// Shorten cuts an error message to limit bytes, which must be at least 16. It cuts in the middle:
// the start says what failed, and the end says why.
func Shorten(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	const gap = " … "
	head := limit / 4
	return strings.ToValidUTF8(s[:head]+gap+s[len(s)-(limit-head-len(gap)):], "")
}

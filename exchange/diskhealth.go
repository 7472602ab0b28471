package exchange

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
)

// Shortage says why blobs are not stored.
type Shortage struct {
	Why   string    `json:"why"`
	Do    string    `json:"do"` // what an operator can do about it
	Since time.Time `json:"since"`
}

// diskHealth remembers why the store could not take a blob, until it takes blobs again.
type diskHealth struct {
	store *store.Store

	mu    sync.Mutex
	err   error // nil while the store takes blobs
	need  int64 // bytes that did not fit
	since time.Time
}

// isDiskError reports whether an error of the store is the disk's fault: it is full, or broken.
func isDiskError(err error) bool {
	for _, other := range []error{store.ErrClosed, store.ErrUnsupported, store.ErrInvalid, store.ErrInUse, store.ErrConflict, store.ErrComplete} {
		if errors.Is(err, other) {
			return false
		}
	}
	return true
}

// remedies says what an operator can do about each kind of error that keeps blobs off the disk.
var remedies = []struct {
	errs []error
	do   string
}{
	{[]error{store.ErrNoSpace}, "make room under --data-dir or raise --cache-size"},
	{[]error{syscall.EACCES, syscall.EPERM}, "give meshd's user all files under --data-dir (chown -R), and its unit permission to write there (ReadWritePaths=, SELinux, AppArmor)"},
	{[]error{syscall.EROFS}, "the file system of --data-dir is read-only: check it if dmesg shows errors, then mount it for writing"},
	{[]error{syscall.EIO, syscall.ENXIO, syscall.ENODEV, syscall.ESTALE}, "the device under --data-dir fails: look at dmesg, and move --data-dir to another one"},
	{[]error{syscall.EMFILE, syscall.ENFILE}, "raise the limit of open files (LimitNOFILE=)"},
}

func remedy(err error) string {
	for _, r := range remedies {
		for _, e := range r.errs {
			if errors.Is(err, e) {
				return r.do
			}
		}
	}
	return "look at the error and at dmesg, and check that --data-dir can be written"
}

// failed notes that the store could not take a blob of need bytes, because of err. It logs the
// error unless the previous error had the same remedy.
func (h *diskHealth) failed(need int64, err error) {
	if !isDiskError(err) || errors.Is(err, store.ErrNoSpareRoom) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err == nil {
		h.since = time.Now()
	}
	if do := remedy(err); h.err == nil || remedy(h.err) != do {
		log.Errorw("the disk takes no more blobs: pulls go on, but nothing is cached", "do", do, "err", err)
	}
	h.err, h.need = err, need
}

// recovered notes that the disk takes blobs again. If onlyRoom is true, the caller has only found
// room for a blob, which ends a lack of space but no other fault. Other faults end when a blob has
// been made durable.
func (h *diskHealth) recovered(onlyRoom bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err != nil && (!onlyRoom || errors.Is(h.err, store.ErrNoSpace)) {
		log.Infow("disk takes blobs again", "dur", time.Since(h.since))
		h.err = nil
	}
}

// shortage returns why blobs are not stored, nil if they are. If the disk was full, it first
// checks whether it still is.
func (h *diskHealth) shortage() *Shortage {
	h.mu.Lock()
	err, need, since := h.err, h.need, h.since
	h.mu.Unlock()
	if err == nil {
		return nil
	}
	if errors.Is(err, store.ErrNoSpace) && h.store.Fits(need) == nil {
		h.recovered(true)
		return nil
	}
	return &Shortage{Why: err.Error(), Do: remedy(err), Since: since}
}

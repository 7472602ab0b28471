package store

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"
)

// Limits on pins.
const (
	MaxPins       = 4096    // names
	MaxPinName    = 512     // bytes
	MaxPinned     = 1 << 17 // blobs, over all pins
	maxPinsFile   = 64 << 20
	damagedSuffix = ".damaged"
)

// Pin keeps a list of blobs in the store: neither eviction nor Delete removes them while the pin
// lasts. A blob that is found damaged is removed all the same; when it is stored again, the pin
// holds it again.
type Pin struct {
	// Name identifies the pin, for example an image reference: 1 to MaxPinName bytes. It is
	// written to disk unchanged.
	Name string `json:"name"`
	// Blobs may be complete, arriving, or not in the store yet.
	Blobs []digest.Digest `json:"blobs"`
	// Until is when the pin expires; zero: never.
	Until time.Time `json:"until,omitzero"`
	// Note is what the caller needs to know about the pin. It is as durable as the pin.
	Note json.RawMessage `json:"note,omitempty"`
}

func (p Pin) expired(now time.Time) bool { return !p.Until.IsZero() && !p.Until.After(now) }

// checkPins returns an error for an invalid pin, or for too many of them.
func checkPins(pins map[string]Pin) error {
	blobs := 0
	for name, p := range pins {
		if name == "" || len(name) > MaxPinName {
			return fmt.Errorf("pin name of %d bytes: %w", len(name), ErrInvalid)
		}
		for _, d := range p.Blobs {
			if err := checkDigest(d); err != nil {
				return err
			}
		}
		blobs += len(p.Blobs)
	}
	if len(pins) > MaxPins || blobs > MaxPinned {
		return fmt.Errorf("%d pins with %d blobs, limits are %d and %d: unpin some first: %w",
			len(pins), blobs, MaxPins, MaxPinned, ErrInvalid)
	}
	return nil
}

// Pin adds a pin, or replaces the one with the same name. When it returns nil the pin is on
// disk and survives a power loss. ErrInvalid for an invalid name or digest, or too many pins.
// Pinning makes no room: pins may hold more than the store's capacity, and then nothing else
// fits (ErrNoSpace).
func (s *Store) Pin(p Pin) error {
	p.Blobs = slices.Clone(p.Blobs)
	err := s.changePins(func(pins map[string]Pin) error {
		pins[p.Name] = p
		return checkPins(pins)
	})
	if err != nil {
		return fmt.Errorf("store: pin %.80q: %w", p.Name, err)
	}
	return nil
}

// EditPins replaces each pin by the result of edit, which must keep its Name. Like Pin it is durable
// when it returns nil.
func (s *Store) EditPins(edit func(Pin) Pin) error {
	return s.changePins(func(pins map[string]Pin) error {
		for name, p := range pins {
			p.Blobs = slices.Clone(p.Blobs)
			pins[name] = edit(p)
		}
		return checkPins(pins)
	})
}

// Unpin removes a pin. Like Pin it is durable when it returns nil. ErrNotFound if no pin has
// that name, or it has expired.
func (s *Store) Unpin(name string) error {
	err := s.changePins(func(pins map[string]Pin) error {
		if _, ok := pins[name]; !ok {
			return ErrNotFound
		}
		delete(pins, name)
		return nil
	})
	if err != nil {
		return fmt.Errorf("store: unpin %.80q: %w", name, err)
	}
	return nil
}

// Pins lists the pins that have not expired, by name. The caller must not change their Blobs.
func (s *Store) Pins() []Pin {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sortedPins(s.pins.active(s.now()))
}

// changePins applies change to a copy of the pins, writes the copy to disk, and then replaces the
// pins in memory by it.
func (s *Store) changePins(change func(map[string]Pin) error) error {
	if err := s.startOp(); err != nil {
		return err
	}
	defer s.ops.Done()
	s.pinsMu.Lock()
	defer s.pinsMu.Unlock()
	s.mu.Lock()
	pins := s.pins.active(s.now())
	s.mu.Unlock()
	if err := change(pins); err != nil {
		return err
	}
	if err := s.writePins(pins); err != nil {
		return noSpace(err)
	}
	set := newPinSet(pins)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pins = set
	s.requeueUnpinned()
	s.pinsDue.Store(true)
	return nil
}

// pinSet is a set of pins with an index of the blobs that they hold. It is never changed, only
// replaced.
type pinSet struct {
	byName map[string]Pin
	until  map[digest.Digest]time.Time // when the last pin of a blob expires; zero: never
}

func newPinSet(pins map[string]Pin) pinSet {
	set := pinSet{byName: pins, until: make(map[digest.Digest]time.Time)}
	for _, p := range pins {
		for _, d := range p.Blobs {
			if until, ok := set.until[d]; p.Until.IsZero() || !ok || !until.IsZero() && until.Before(p.Until) {
				set.until[d] = p.Until
			}
		}
	}
	return set
}

// active returns a copy of the pins that have not expired, by name.
func (set pinSet) active(now time.Time) map[string]Pin {
	out := make(map[string]Pin, len(set.byName))
	for name, p := range set.byName {
		if !p.expired(now) {
			out[name] = p
		}
	}
	return out
}

// holds reports whether a pin that has not expired lists d.
func (set pinSet) holds(d digest.Digest, now time.Time) bool {
	until, ok := set.until[d]
	return ok && (until.IsZero() || until.After(now))
}

func sortedPins(pins map[string]Pin) []Pin {
	return slices.SortedFunc(maps.Values(pins), func(a, b Pin) int { return cmp.Compare(a.Name, b.Name) })
}

// isPinned reports whether a pin holds d. Store.mu must be held.
func (s *Store) isPinned(d digest.Digest) bool { return s.pins.holds(d, s.now()) }

// writePins replaces the file of pins and syncs it, so that a power loss leaves either the old
// or the new one.
func (s *Store) writePins(pins map[string]Pin) error {
	text, err := json.Marshal(pinsFile{sortedPins(pins)})
	if err != nil {
		return err
	}
	text = append(text, '\n')
	if err := s.replaceFile(s.paths.pins(), text, true); err != nil {
		return err
	}
	s.copyPins(text)
	return s.disk.SyncDir(s.paths.root)
}

// copyPins writes Config.PinsCopy. If it cannot, it removes the outdated copy.
func (s *Store) copyPins(text []byte) {
	if s.cfg.PinsCopy == "" {
		return
	}
	if err := s.replaceFile(s.cfg.PinsCopy, text, true); err != nil {
		log.Warnw("cannot write the copy of the pins", "file", s.cfg.PinsCopy, "err", err)
		s.remove(s.cfg.PinsCopy)
	}
}

// restorePins takes the pins from Config.PinsCopy, if that has any.
func (s *Store) restorePins() {
	text, _ := readPins(s.cfg.PinsCopy)
	pins, err := parsePins(text)
	if err != nil || len(pins) == 0 {
		return
	}
	log.Warnw("the cache has lost its pins, restoring them; pinned images that are gone stay away until they are pulled or preheated",
		"file", s.cfg.PinsCopy, "count", len(pins))
	s.pins = newPinSet(pins)
	if err := s.replaceFile(s.paths.pins(), text, true); err != nil {
		log.Warnw("cannot write the pins", "err", err)
	}
}

// pinsFile is the JSON content of the pins file.
type pinsFile struct {
	Pins []Pin `json:"pins"`
}

// recoverPins reads the pins file when the store is opened. If the file is damaged, recoverPins
// renames it and goes on with the copy or without pins, because a node without its pins can still
// serve blobs.
func (s *Store) recoverPins() error {
	name := s.paths.pins()
	text, err := readPins(name)
	if errors.Is(err, fs.ErrNotExist) {
		s.restorePins()
		return nil
	}
	if err != nil {
		return err
	}
	pins, err := parsePins(text)
	if err != nil {
		log.Errorw("pins file is damaged", "file", name+damagedSuffix, "err", err)
		if err := s.disk.Rename(name, name+damagedSuffix); err != nil {
			return err
		}
		s.restorePins()
		return nil
	}
	if copied, _ := readPins(s.cfg.PinsCopy); !bytes.Equal(copied, text) {
		s.copyPins(text)
	}
	s.pins = newPinSet(pins)
	return nil
}

// readPins returns the content of a file of pins, or of its start if it is too large.
func readPins(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxPinsFile+1))
}

// parsePins reads what writePins wrote and refuses anything else.
func parsePins(text []byte) (map[string]Pin, error) {
	if len(text) > maxPinsFile {
		return nil, fmt.Errorf("pins file larger than %d bytes: %w", maxPinsFile, ErrInvalid)
	}
	var file pinsFile
	if err := json.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	pins := make(map[string]Pin, min(len(file.Pins), MaxPins))
	for _, p := range file.Pins {
		pins[p.Name] = p
	}
	return pins, checkPins(pins)
}

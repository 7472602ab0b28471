package tags

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/cipher"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/internal/seal"
	"github.com/meshd-project/meshd/mirror/names"
)

// row is one entry of the tags file. It replaces earlier rows with the same Key or, if it has no
// Key, with the same name.
type row struct {
	rowFields
	Earlier []names.Resolution `json:"earlier,omitempty"` // see names.OldRecord
}

// rowFields is the part of a row that can be compared with ==.
type rowFields struct {
	keylessRow
	Gone     bool          `json:"gone,omitempty"`   // the node has forgotten it
	Secret   bool          `json:"secret,omitempty"` // the file has it in a sealedRow
	Key      names.Hash    `json:"key,omitzero"`
	Record   savedRecord   `json:"record,omitzero"`
	Prefixed bool          `json:"prefixed,omitempty"`
	Size     int64         `json:"size,omitempty"`
	Hearsay  bool          `json:"hearsay,omitempty"`
	Runtime  names.Runtime `json:"runtime,omitempty"`
	Refusal  names.Hash    `json:"refusal,omitzero"`  // the name or scope that anonymous clients were refused
	At       time.Time     `json:"at,omitzero"`       // of the refusal, or of a keylessRow
	Local    bool          `json:"local,omitempty"`   // see names.RefusalKey
	Readable names.Hash    `json:"readable,omitzero"` // an element of names.Saved.Readable
}

// keylessRow is how the first releases saved a record. It is read, and never written.
type keylessRow struct {
	encodedName               // Tag is "" for a manifest
	Digest      digest.Digest `json:"digest,omitempty"`
	Granted     time.Time     `json:"granted,omitzero"` // for a manifest, in place of At
}

// savedRecord has the rest of a names.Record.
type savedRecord struct {
	Name encodedName `json:"name,omitzero"`
	names.Resolution
	Labelled time.Time `json:"labelled,omitzero"`
	Migrated time.Time `json:"migrated,omitzero"`
	Pulled   bool      `json:"pulled,omitempty"`
	Given    time.Time `json:"given,omitzero"`   // see names.OldRecord
	Format   int       `json:"format,omitempty"` // recordFormat, or less from earlier releases
}

const recordFormat = 2

// rowKey says which rows replace each other.
type rowKey struct {
	key, readable names.Hash
	secret        bool
	refusal       names.RefusalKey
	keyless       keylessRow // only what names it
}

func (l row) key() rowKey {
	k := rowKey{key: l.Key, secret: l.Secret, readable: l.Readable, refusal: names.RefusalKey{Key: l.Refusal, Local: l.Local}}
	if k == (rowKey{}) {
		k.keyless = l.named()
	}
	return k
}

// named returns the fields that tell keyless rows apart.
func (l keylessRow) named() keylessRow {
	if l.Tag == "" {
		return keylessRow{encodedName: l.encodedName, Digest: l.Digest}
	}
	return keylessRow{encodedName: l.encodedName}
}

func encodeRecord(rec names.Record) row {
	return row{rowFields: rowFields{
		Key: rec.Key, Secret: rec.Secret,
		Prefixed: rec.Prefixed, Size: rec.Size, Hearsay: !rec.Direct, Runtime: rec.Name.Runtime,
		Record: savedRecord{
			Name: encodeName(rec.Name), Resolution: rec.Resolution, Format: recordFormat,
			Labelled: rec.Labelled, Migrated: rec.Migrated, Pulled: rec.Pulled,
		},
	}}
}

func (l row) decodeRecord() names.Record {
	rec := names.Record{Key: l.Key, Resolution: l.Record.Resolution, Labelled: l.Record.Labelled, Migrated: l.Record.Migrated, Pulled: l.Record.Pulled}
	switch {
	case l.Record.Name != encodedName{}:
		rec.Name, _ = l.Record.Name.decode()
	case l.Key != names.Hash{}:
		return rec
	case l.Tag == "":
		rec.Name, rec.Labelled = names.ManifestName(l.Ref, l.Digest), l.At
		rec.Resolution = names.NewResolution(names.Target{Digest: l.Digest}, l.Granted, true)
	default:
		var f form
		rec.Name, f = l.decode()
		rec.Resolution = names.NewResolution(decodeTarget(rec.Name, l.Digest), l.At, f != vouchedForm)
		if f == vouchedForm && l.At.IsZero() { // the registry has lost it
			rec.At, rec.LostAt = time.Unix(0, 0), time.Unix(1, 0)
		}
		l.Hearsay = l.Hearsay || f == vouchedForm
	}
	rec.Name.Runtime, rec.Prefixed, rec.Size = l.Runtime, l.Prefixed, l.Size
	rec.Direct = !l.Hearsay && rec.Name.Kind == names.Tag && !rec.Name.Model
	return rec
}

// File is the content of the tags file, which keeps what the resolver knows from one run to the next.
// One goroutine uses it.
type File struct {
	// Migrated reports whether the migration of the data dir needs the records no more. Set it before
	// the first call of Text.
	Migrated func() bool

	current func() names.Saved
	aead    cipher.AEAD
	clock   lateClock
	written map[rowKey]row

	wasMigrated   bool
	hasFormatMark bool // since the last Text
}

// ReadFile reads a tags file. It skips invalid rows, and returns what it has read even if there is
// an error. The function current returns what the file should contain from now on. key has 32
// bytes, and encrypts private names.
func ReadFile(r io.Reader, key []byte, current func() names.Saved) (*File, names.Saved, error) {
	f := &File{current: current, aead: seal.New(key)}
	byKey := make(map[rowKey]row)
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		f.wasMigrated = f.wasMigrated || string(lines.Bytes()) == formatMark
		switch l, err := f.unmarshal(lines.Bytes()); {
		case err != nil:
		case l.Gone:
			delete(byKey, l.key())
		default:
			byKey[l.key()] = l
		}
	}
	s := names.Saved{Refusals: make(map[names.RefusalKey]time.Time)}
	for _, l := range sorted(slices.Collect(maps.Values(byKey))) {
		switch {
		case l.Refusal != names.Hash{}:
			s.Refusals[l.key().refusal] = l.At
		case l.Readable != names.Hash{}:
			s.Readable = append(s.Readable, l.Readable)
		case l.Key != names.Hash{}, l.Digest != "":
			l.addRecordTo(&s)
		}
	}
	addCommits(s.Records)
	f.clock = newLateClock(s)
	changeTimes(s, f.clock.restored)
	return f, s, lines.Err()
}

// addRecordTo adds the record of a row to s. The first releases did not save which versions clients
// were given, or which repositories the node had read. For their records, it is safe to assume
// that a client was given the version, and that the node has read the repository.
func (l row) addRecordTo(s *names.Saved) {
	rec := l.decodeRecord()
	if l.Record.Format == 0 {
		l.Record.Given = rec.At
		if rec.Name != (names.Name{}) {
			s.Readable = append(s.Readable, names.RepositoryKey(rec.Name.Ref))
		}
	}
	if l.Record.Format < recordFormat {
		rec.Old = &names.OldRecord{Earlier: l.Earlier, Given: l.Record.Given}
		rec.Pulled = !l.Record.Given.IsZero()
	}
	rec.Secret = l.Secret
	s.Records = append(s.Records, rec)
}

// addCommits gives the branches of models their commits. Earlier releases saved only the list of
// files, for the branch and for the commit.
func addCommits(records []names.Record) {
	commits := make(map[digest.Digest]string)
	for _, rec := range records {
		if rec.Commit != "" && rec.Digest != "" {
			commits[rec.Digest] = rec.Commit
		}
	}
	for i := range records {
		if rec := &records[i]; rec.Name.Model && rec.Commit == "" && commits[rec.Digest] != "" {
			rec.Commit = commits[rec.Digest]
			rec.Version = rec.Target.Version()
		}
	}
}

// Text returns all rows.
func (f *File) Text() []byte {
	f.written = nil
	f.hasFormatMark = false
	return append([]byte(grantsMark), f.Changes()...)
}

// Changes returns the rows to append to what Text and Changes have returned so far.
func (f *File) Changes() (text []byte) {
	text = f.newFormatMark()
	s, before := f.current(), f.written
	changeTimes(s, f.clock.toSave)
	f.written = make(map[rowKey]row, len(before))
	var gone, changed []row
	write := func(l row) {
		f.written[l.key()] = l
		if before[l.key()].rowFields != l.rowFields {
			changed = append(changed, l)
		}
	}
	for _, rec := range s.Records {
		write(encodeRecord(rec))
	}
	for key, at := range s.Refusals {
		write(row{rowFields: rowFields{At: at, Refusal: key.Key, Local: key.Local}})
	}
	for _, key := range s.Readable {
		write(row{rowFields: rowFields{Readable: key}})
	}
	for key, old := range before {
		if _, ok := f.written[key]; !ok {
			gone = append(gone, row{rowFields: rowFields{Gone: true, Secret: old.Secret, Key: old.Key, Refusal: old.Refusal, Local: old.Local, Readable: old.Readable}})
		}
	}
	for _, l := range append(gone, sorted(changed)...) {
		text = append(append(text, f.marshal(l)...), '\n')
	}
	return text
}

// sorted puts the oldest rows first, because the resolver forgets records in the order in which it
// has got them.
func sorted(rows []row) []row {
	slices.SortFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Or(a.Record.At, a.At).Compare(cmp.Or(b.Record.At, b.At)), bytes.Compare(a.Key[:], b.Key[:]), cmp.Compare(a.Tag, b.Tag),
			bytes.Compare(a.Readable[:], b.Readable[:]))
	})
	return rows
}

package tags

import (
	"encoding/json"
	"io"
)

// grantsMark is the first line of the file. Releases that save no grants drop it when they start.
// So if it is missing, such a release has run, and the grants file may lack refusals.
const grantsMark = `{"grants":true}` + "\n"

// HasGrantsMark reports whether a tags file was last written by a release that saves grants.
func HasGrantsMark(file io.Reader) bool {
	first, _ := io.ReadAll(io.LimitReader(file, int64(len(grantsMark))))
	return string(first) == grantsMark
}

// formatMark is a line of the file that says that its records name no old blobs (package
// node/migrate). Earlier releases drop it when they start.
const formatMark = `{"format":4}`

// WasMigrated reports whether the file had the formatMark when it was read.
func (f *File) WasMigrated() bool { return f.wasMigrated }

// newFormatMark returns the line with the formatMark, if that is due.
func (f *File) newFormatMark() []byte {
	if f.hasFormatMark || f.Migrated == nil || !f.Migrated() {
		return nil
	}
	f.hasFormatMark = true
	return []byte(formatMark + "\n")
}

// sealedRow is an encrypted row with private names.
type sealedRow struct {
	Sealed []byte `json:"sealed"`
}

func (f *File) marshal(l row) []byte {
	data, _ := json.Marshal(l) // strings, bytes and times always marshal
	if l.Secret {
		data, _ = json.Marshal(sealedRow{f.aead.Seal(nil, nil, data, nil)})
	}
	return data
}

func (f *File) unmarshal(data []byte) (row, error) {
	var either struct {
		row
		sealedRow
	}
	err := json.Unmarshal(data, &either)
	if err != nil || either.Sealed == nil {
		return either.row, err
	}
	var l row
	data, err = f.aead.Open(nil, nil, either.Sealed, nil)
	if err == nil {
		err = json.Unmarshal(data, &l)
	}
	return l, err
}

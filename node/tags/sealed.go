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

package tags

import (
	"encoding/json"
	"io"
)

// grantsMark is the first line of the file. Releases that save no grants drop it when they start,
// which shows that the grants file may lack refusals.
const grantsMark = `{"grants":true}` + "\n"

// HasGrantsMark reports whether a tags file was last written by a release that saves grants.
func HasGrantsMark(file io.Reader) bool {
	first, _ := io.ReadAll(io.LimitReader(file, int64(len(grantsMark))))
	return string(first) == grantsMark
}

// sealedLine is an encrypted line with private names.
type sealedLine struct {
	Sealed []byte `json:"sealed"`
}

func (f *File) marshal(l line) []byte {
	data, _ := json.Marshal(l) // strings, bytes and times always marshal
	if l.Secret {
		data, _ = json.Marshal(sealedLine{f.aead.Seal(nil, nil, data, nil)})
	}
	return data
}

func (f *File) unmarshal(data []byte) (line, error) {
	var either struct {
		line
		sealedLine
	}
	err := json.Unmarshal(data, &either)
	if err != nil || either.Sealed == nil {
		return either.line, err
	}
	var l line
	data, err = f.aead.Open(nil, nil, either.Sealed, nil)
	if err == nil {
		err = json.Unmarshal(data, &l)
	}
	return l, err
}

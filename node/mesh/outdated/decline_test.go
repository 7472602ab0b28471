package outdated

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"
)

// blob is a digest in a frame of protocol 9.
var blob = "01" + strings.Repeat("ab", 32)

func unhex(s string) []byte {
	b, _ := hex.DecodeString(s)
	return b
}

func TestEachRequestIsDeclined(t *testing.T) {
	for name, row := range map[string]struct{ frame, want string }{
		"hello":              {"02" + blob + "000200", "04" + blob + "00"},
		"join":               {"05" + blob + "01", "06" + blob + "00"},
		"ask for a blob":     {"07" + blob + "0001720161", "08" + blob + "05"},
		"ask for a range":    {"14" + blob + "0001720161000203", "08" + blob + "05"},
		"ask for a layer":    {"16" + blob + "0001720161000203", "08" + blob + "05"},
		"claim":              {"09" + blob + "0101010302", "0a" + blob + "0101030200"},
		"sign of life":       {"09" + blob + "010100", "0a" + blob + "010000"},
		"renewal of a lease": {"09" + blob + "0102010302", ""},
		"bye":                {"04" + blob + "00", ""},
		"card":               {"010465617374000a", ""},
	} {
		if got := hex.EncodeToString(decline(unhex(row.frame))); got != row.want {
			t.Errorf("%s: got %s, want %s", name, got, row.want)
		}
	}
}

// FuzzDecline: a response is about the blob of its request, and is no request itself.
func FuzzDecline(f *testing.F) {
	f.Add(unhex("09" + blob + "0101010302"))
	f.Add(unhex("0203" + blob))
	f.Fuzz(func(t *testing.T, frame []byte) {
		no := decline(frame)
		if no != nil && (!bytes.Equal(no[1:34], frame[1:34]) || decline(no) != nil) {
			t.Errorf("%x gets %x", frame, no)
		}
	})
}

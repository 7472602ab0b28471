package oci

import (
	"errors"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
)

func listOf(field, entry string, n int) string {
	return `"` + field + `":[` + strings.Repeat(entry+",", n-1) + entry + `]`
}

func TestManifestWithTooManyEntriesIsNotParsed(t *testing.T) {
	shortest := `{"digest":"` + digest.FromString("").String() + `"}`
	const half = MaxEntries/2 + 1
	for _, c := range []struct {
		name, fields string
		refused      bool
	}{
		{"at the limit", listOf("layers", "{}", MaxEntries), false},
		{"one more", listOf("layers", "{}", MaxEntries+1), true},
		{"index", listOf("manifests", "{}", 1_300_000), true},
		{"numbers", listOf("blobs", "0", MaxEntries+1), true},
		{"two lists", listOf("layers", "null", half) + "," + listOf("blobs", "null", half), true},
		{"list that a later field replaces", listOf("layers", "{}", MaxEntries+1) + `,"layers":[]`, true},
		{"other spelling", listOf(`L\u0041YERſ`, "{}", MaxEntries+1), true},
		{"after invalid UTF-8", "\"x\":\"\xff\"," + listOf("layers", "{}", MaxEntries+1), true},
		{"field that clients skip", listOf("other", "{}", MaxEntries+1), false},
		{"over 4 MiB of entries with digests", listOf("layers", shortest, MaxEntries+1000), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, err := ParseManifest([]byte(`{"schemaVersion":2,` + c.fields + `}`))
			if !c.refused {
				if err != nil || m.SchemaVersion != 2 {
					t.Fatalf("schema version %d, error %v", m.SchemaVersion, err)
				}
				return
			}
			if !errors.As(err, new(TooLargeError)) || IsOutage(err) || !strings.Contains(err.Error(), "the limit is 50000") {
				t.Fatalf("error %v", err)
			}
		})
	}
}

// FuzzCountEntries checks that ParseManifest makes no entry that countEntries has not counted.
func FuzzCountEntries(f *testing.F) {
	f.Add([]byte(`{"layers":[{},1,[2]],"x":{"layers":[1]},"Blobs":[null],"manifests":"x","manifests":[{}]}`))
	f.Add([]byte(`{"layers":[{},`))
	f.Add([]byte(`{"layers":[}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		counted := countEntries(data, len(data))
		m, _ := ParseManifest(data)
		if parsed := len(m.Layers) + len(m.Blobs) + len(m.Manifests); parsed > counted {
			t.Fatalf("parsed %d entries, counted %d", parsed, counted)
		}
	})
}

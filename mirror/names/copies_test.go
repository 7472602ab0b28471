package names

import (
	"fmt"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestStoredManifestIsParsedOnceAndVerifiedEachTime(t *testing.T) {
	r := New(Config{MaxGrants: 4, MaxTags: 4}, nil)
	defer r.Close()
	data := fmt.Appendf(nil, `{"layers":[{"digest":%q,"size":1}]}`, digest.FromString("layer"))
	d := digest.FromBytes(data)
	first, _ := r.verified(d, "a/first", data)
	second, _ := r.verified(d, "a/second", data)
	if &first.Summary.Parts[0] != &second.Summary.Parts[0] {
		t.Error("the manifest was parsed again")
	}
	if second.MediaType != "a/second" { // each registry labels its own copy
		t.Errorf("media type %q", second.MediaType)
	}
	if _, ok := r.verified(d, "a/first", append(data, ' ')); ok {
		t.Error("a damaged manifest passes")
	}
}

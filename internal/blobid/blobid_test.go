package blobid_test

import (
	_ "crypto/sha512"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
)

func TestIDStandsForOneName(t *testing.T) {
	name, other := digest.SHA512.FromString("one"), digest.SHA512.FromString("other")
	id := blobid.Of(name)
	if id.Validate() != nil || id == name || id == blobid.Of(other) {
		t.Errorf("the id of %s is %s", name, id)
	}
	if again := blobid.Of(id); again != id {
		t.Errorf("the id of the id %s is %s", id, again)
	}
}

func TestProofNeedsTheNameAndHoldsForOneNode(t *testing.T) {
	name := digest.SHA512.FromString("one")
	for about, row := range map[string]struct {
		proof string
		valid bool
	}{
		"from the name":   {blobid.Proof(name, "a"), true},
		"from the id":     {blobid.Proof(blobid.Of(name), "a"), false},
		"of another node": {blobid.Proof(name, "b"), false},
		"empty":           {"", false},
	} {
		if got := blobid.IsProof(row.proof, name, "a"); got != row.valid {
			t.Errorf("proof %s: valid is %v, want %v", about, got, row.valid)
		}
	}
}

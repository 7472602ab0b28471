package evidence

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// newProof returns a valid proof against a new peer.
func newProof(t *testing.T, at time.Time) exchange.Evidence {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	e := exchange.Evidence{
		Time: at, Peer: id, Digest: digest.FromString("blob"), Size: 4, PieceSize: 4,
		Signed: strings.Repeat("ab", 32), Proven: strings.Repeat("cd", 32),
	}
	if e.Signature, err = key.Sign(wire.AttestedText(e.Digest, e.Size, 0, swarm.Hash(bytes.Repeat([]byte{0xab}, 32)))); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestDirKeepsTheNewestValidProofs(t *testing.T) {
	d := In(filepath.Join(t.TempDir(), "evidence"))
	if list := d.List(); len(list) != 0 {
		t.Fatalf("%v", list)
	}
	start := time.Unix(1_700_000_000, 0).UTC()
	first := newProof(t, start)
	d.Save(first)
	forged := newProof(t, start.Add(time.Second))
	forged.Peer = first.Peer // not the peer that signed
	d.Save(forged)
	for name, text := range map[string]string{"20231115T000000.0-x-0.json": "{", "note.txt": "x"} {
		if err := os.WriteFile(filepath.Join(d.path, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	list := d.List()
	if len(list) != 1 || list[0].Peer != first.Peer || list[0].Check() != nil {
		t.Fatalf("%+v", list)
	}
	for i := range maxFiles + 3 {
		d.Save(newProof(t, start.Add(time.Duration(i+2)*time.Hour)))
	}
	if n := len(d.names()); n != maxFiles {
		t.Errorf("%d files", n)
	}
	list = d.List()
	if len(list) != maxFiles || !list[0].Time.After(list[1].Time) {
		t.Errorf("%d proofs", len(list))
	}
}

// FuzzEvidence checks that Check does not panic, and accepts no proof without a valid signature.
func FuzzEvidence(f *testing.F) {
	f.Add([]byte(`{"peer":"12D3KooWGsuQMHMUPCxWz8bZkfXPLDhfVu4EZVv1TpL3QbSYj5Fb","digest":"sha256:ab","size":1,"signed_hash":"ab","signature":"AA=="}`))
	f.Add([]byte(`{"peer":"","piece":-1}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var e exchange.Evidence
		if json.Unmarshal(raw, &e) == nil && e.Check() == nil {
			t.Errorf("accepted %s", raw)
		}
	})
}

package p2p

import (
	"crypto/rand"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/meshd-project/meshd/internal/fileperm"
)

// LoadIdentity reads the node's ed25519 private key, whose public half is its peer id. If the file
// does not exist, it makes a new key there. If the disk is full, that key lasts for this run only.
func LoadIdentity(path string) (crypto.PrivKey, error) {
	raw, err := fileperm.OwnSecret(path, func() ([]byte, error) {
		key, _, err := crypto.GenerateEd25519Key(rand.Reader)
		if err != nil {
			return nil, err
		}
		return crypto.MarshalPrivateKey(key)
	})
	if err != nil {
		return nil, fmt.Errorf("identity: %w", err)
	}
	key, err := crypto.UnmarshalPrivateKey(raw)
	if err != nil {
		return nil, fmt.Errorf("read identity %s: %w (remove the file to get a new identity)", path, err)
	}
	if key.Type() != crypto.Ed25519 {
		return nil, fmt.Errorf("read identity %s: the key is %s, not ed25519", path, key.Type())
	}
	return key, nil
}

package p2p

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/libp2p/go-libp2p/core/pnet"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/textfile"
)

const (
	maxMeshKeys = 2  // during a rotation: the new key and the old one
	keySize     = 32 // bytes
	keyHeader   = "/key/swarm/psk/1.0.0/\n"
)

// errNotKeyFile means that a file is not a mesh key file. The error does not quote the file, which
// may contain a key.
var errNotKeyFile = errors.New("not a key file (`meshd key new` makes one)")

// meshKey is one key of the mesh.
type meshKey struct {
	psk pnet.PSK
	id  string // derived from psk, which it does not reveal; for logs and status
}

func newMeshKey(psk pnet.PSK) meshKey {
	sum := sha256.Sum256(append([]byte("meshd mesh key id\x00"), psk...))
	return meshKey{psk, hex.EncodeToString(sum[:4])}
}

// text returns the key in libp2p's pnet file format.
func (k meshKey) text() string { return keyHeader + "/base16/\n" + hex.EncodeToString(k.psk) + "\n" }

// NewMeshKey returns a new random mesh key in libp2p's pnet file format, as `meshd key new` prints
// it.
func NewMeshKey() (string, error) {
	psk := make(pnet.PSK, keySize)
	if _, err := io.ReadFull(rand.Reader, psk); err != nil {
		return "", fmt.Errorf("make mesh key: %w", err)
	}
	return meshKey{psk: psk}.text(), nil
}

// trimKeyText undoes what editors do to a key file: UTF-16 encoding, a byte-order mark, the line
// ends of Windows, and spaces around lines. It leaves a file with a binary key as it is.
func trimKeyText(raw []byte) []byte {
	text, err := textfile.Decode(raw)
	if err != nil || bytes.Contains(text, []byte("/bin/")) {
		return raw
	}
	lines := bytes.Split(text, []byte("\n"))
	for i, line := range lines {
		lines[i] = bytes.TrimSpace(line)
	}
	return bytes.Join(lines, []byte("\n"))
}

// parseMeshKeys reads a key file. It has one key in libp2p's format, or two with the newer one
// first. Errors do not quote the file.
func parseMeshKeys(raw []byte) ([]meshKey, error) {
	raw = trimKeyText(raw)
	header := []byte(keyHeader[:len(keyHeader)-1])
	parts := bytes.Split(raw, header)
	if len(bytes.TrimSpace(parts[0])) > 0 || len(parts) == 1 {
		return nil, errNotKeyFile
	}
	var keys []meshKey
	for _, part := range parts[1:] {
		psk, err := pnet.DecodeV1PSK(bytes.NewReader(append(bytes.Clone(header), part...)))
		if err != nil { // it may quote the key
			return nil, errNotKeyFile
		}
		keys = append(keys, newMeshKey(psk))
	}
	switch {
	case len(keys) > maxMeshKeys:
		return nil, fmt.Errorf("%d keys: want one, or two during a rotation", len(keys))
	case len(keys) == 2 && keys[0].id == keys[1].id:
		return nil, errors.New("the same key twice")
	}
	return keys, nil
}

// RotateMeshKey puts a new key in front of the one in a key file. The old key stays valid until
// RetireMeshKey. It returns the ids of both keys, the new key first.
func RotateMeshKey(path string) ([]string, error) {
	raw, keys, err := readKeyFile(path, fileperm.ReadSecret)
	if err != nil {
		return nil, err
	}
	if len(keys) > 1 {
		return nil, fmt.Errorf("%s: two keys already: wait until every node has them, then `meshd key retire`", path)
	}
	text, err := NewMeshKey()
	if err != nil {
		return nil, err
	}
	return replaceKeyFile(path, append([]byte(text), raw...))
}

// RetireMeshKey removes the older of the two keys in a key file, and returns the id of the key
// that remains.
func RetireMeshKey(path string) ([]string, error) {
	_, keys, err := readKeyFile(path, fileperm.ReadSecret)
	if err != nil {
		return nil, err
	}
	if len(keys) < 2 {
		return nil, fmt.Errorf("%s: one key only: nothing to retire", path)
	}
	return replaceKeyFile(path, []byte(keys[0].text()))
}

// MeshKeyIDs returns the ids of the keys in a file, the newest first.
func MeshKeyIDs(path string) ([]string, error) {
	_, keys, err := readKeyFile(path, fileperm.ReadSecret)
	return keyIDs(keys), err
}

// replaceKeyFile writes new content to a key file and returns the ids of its keys. It keeps mode
// and owner of the file, because the node may run as another user.
func replaceKeyFile(path string, raw []byte) ([]string, error) {
	keys, err := parseMeshKeys(raw)
	if err != nil {
		return nil, err
	}
	err = atomicfile.WriteWith(path, raw, func(f *os.File) error { return atomicfile.Inherit(f, path) })
	return keyIDs(keys), err
}

func keyIDs(keys []meshKey) []string {
	var ids []string
	for _, k := range keys {
		ids = append(ids, k.id)
	}
	return ids
}

// readKeyFile returns the content of a key file and the keys in it. It reads the file with the
// function read, which checks the permissions.
func readKeyFile(path string, read func(string) ([]byte, error)) ([]byte, []meshKey, error) {
	raw, err := read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("read mesh key: %w (`meshd key new` prints one, the same for all nodes of a mesh)", err)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read mesh key: %w", err)
	}
	keys, err := parseMeshKeys(raw)
	if err != nil {
		return nil, nil, fmt.Errorf("read mesh key %s: %w", path, err)
	}
	return raw, keys, nil
}

// SecretKey is a mesh key itself, as an invitation carries it.
type SecretKey []byte

// ReadSecretKeys returns the keys in a key file, the newest first, whatever the file's permissions.
func ReadSecretKeys(path string) (secrets []SecretKey, err error) {
	_, keys, err := readKeyFile(path, os.ReadFile)
	for _, k := range keys {
		secrets = append(secrets, SecretKey(k.psk))
	}
	return secrets, err
}

// IsValid reports whether the key has the right length.
func (s SecretKey) IsValid() bool { return len(s) == keySize }

// File returns the content of a key file with this key.
func (s SecretKey) File() []byte { return []byte(meshKey{psk: pnet.PSK(s)}.text()) }

// ID returns the id of the key, which is not secret.
func (s SecretKey) ID() string { return newMeshKey(pnet.PSK(s)).id }

package trust

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"

	"github.com/meshd-project/meshd/internal/textfile"
)

// NewOperatorKey returns a new private key to sign lists with, PKCS#8 in PEM.
func NewOperatorKey() (string, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return "", err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", err
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), nil
}

// ParseOperatorKey parses the result of NewOperatorKey. Its errors do not contain the key.
func ParseOperatorKey(raw []byte) (ed25519.PrivateKey, error) {
	block := decodePEM(raw)
	if block == nil || block.Type != "PRIVATE KEY" {
		return nil, errors.New("not an operator key (`meshd key operator` makes one)")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	private, ok := key.(ed25519.PrivateKey)
	if err != nil || !ok {
		return nil, errors.New("not an ed25519 key (`meshd key operator` makes one)")
	}
	return private, nil
}

// PublicText returns the public key for the nodes' --operator-public, PKIX in PEM.
func PublicText(key ed25519.PrivateKey) (string, error) {
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return "", err
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), nil
}

// ParsePublic parses the result of PublicText.
func ParsePublic(raw []byte) (ed25519.PublicKey, error) {
	block := decodePEM(raw)
	if block == nil || block.Type != "PUBLIC KEY" {
		return nil, errors.New("not a public key (`meshd key public` prints it)")
	}
	key, err := x509.ParsePKIXPublicKey(block.Bytes)
	public, ok := key.(ed25519.PublicKey)
	if err != nil || !ok {
		return nil, errors.New("not an ed25519 public key (`meshd key public` prints it)")
	}
	return public, nil
}

// decodePEM returns the first PEM block of a text file, nil if there is none.
func decodePEM(raw []byte) *pem.Block {
	text, err := textfile.Decode(raw)
	if err != nil {
		return nil
	}
	block, _ := pem.Decode(text)
	return block
}

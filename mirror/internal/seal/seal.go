// Package seal encrypts and authenticates what only this node is to read again.
package seal

import (
	"crypto/aes"
	"crypto/cipher"
)

// New returns AES-256-GCM with random nonces. It panics unless the key has 32 bytes.
func New(key []byte) cipher.AEAD {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // the block's size is right
	}
	return aead
}

package admin

import (
	"crypto/ed25519"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"time"
)

// ServerName is the host name in the result of Certificate.
const ServerName = "localhost"

// keyRounds is the cost of deriving a key from a token. Every user of the host can get the public
// key, and could test guesses of a token that a person has chosen against it.
const keyRounds = 1 << 16

// Certificate returns the self-signed TLS certificate that belongs to a token. The same token
// always gives the same bytes, so a client that has the token knows which certificate to expect.
// Only a server that has the token too can complete a handshake with it.
func Certificate(token string) (tls.Certificate, error) {
	seed, err := pbkdf2.Key(sha256.New, token, []byte("meshd admin certificate"), keyRounds, ed25519.SeedSize)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("derive a key from the admin token: %w", err)
	}
	key := ed25519.NewKeyFromSeed(seed)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: "meshd admin API"},
		DNSNames:     []string{ServerName},
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // never, by RFC 5280
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make the certificate of the admin token: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

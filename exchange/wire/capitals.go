package wire

import (
	"encoding/hex"
	"strings"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/oci"
)

// Messages allow only lower case in the names of repositories, but some registries and hubs of AI
// models use capitals. So Org/Model is written as org/model/capitals.8800, where the last element
// has a bit for each byte of the name.

const capitals = "/capitals."

// LowerCase returns a repository's name in the form that messages take.
func LowerCase(repository string) string {
	lower := strings.ToLower(repository)
	if lower == repository {
		return repository
	}
	bits := make([]byte, (len(repository)+7)/8)
	for i := range len(repository) {
		if i < len(lower) && repository[i] != lower[i] {
			bits[i/8] |= 0x80 >> (i % 8)
		}
	}
	return lower + capitals + hex.EncodeToString(bits)
}

// WithCapitals is the inverse of LowerCase. It returns names without capitals as they are.
func WithCapitals(name string) string {
	lower, code, _ := strings.Cut(name, capitals)
	bits, err := hex.DecodeString(code)
	if err != nil || len(bits) != (len(lower)+7)/8 || len(bits) == 0 {
		return name
	}
	out := []byte(lower)
	for i, c := range out {
		if bits[i/8]&(0x80>>(i%8)) != 0 && 'a' <= c && c <= 'z' {
			out[i] = c - 'a' + 'A'
		}
	}
	if string(out) == lower { // a repository whose real name happens to have this form
		return name
	}
	return string(out)
}

// OriginOf returns the name by which nodes tell each other about a repository.
func OriginOf(r oci.Ref) swarm.OriginRef {
	return swarm.OriginRef{Registry: r.Encoded().Registry, Repository: LowerCase(r.Repository)}
}

// RefOf is the inverse of OriginOf.
func RefOf(o swarm.OriginRef) oci.Ref {
	return oci.Ref{Registry: o.Registry, Repository: WithCapitals(o.Repository)}.Decoded()
}

package join

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// An invitation is one word: the prefix, and then in base64url a JSON object followed by the first
// bytes of its SHA-256. The checksum finds a cut or mistyped line. It is no signature.
const (
	prefix       = "meshd1-"
	checksumSize = 6
	maxLine      = 4000 // bytes; a terminal cuts a pasted line at 4095
)

// invitationWord finds an invitation of any version among other text, such as quotes or the name
// of a host. In base64, our JSON objects begin with "eyJ".
var invitationWord = regexp.MustCompile(`meshd\d+-eyJ[\w-]*`)

var (
	errNoInvitation = errors.New("that is not an invitation. Run `sudo meshd invite` on a host of the mesh, and copy the line that begins with " + prefix)
	errDamaged      = errors.New("the invitation is cut or mistyped. Copy the whole line again, without a line break in it")
	errTooLong      = fmt.Errorf("the invitation is too long: the limit is %d characters. Run `sudo meshd invite` again, and copy only its line", maxLine)
	errNewer        = errors.New("the invitation comes from a newer meshd: upgrade meshd on this host")
)

// invitation is what a host needs to join a mesh.
type invitation struct {
	// Key is the newest mesh key. During a rotation the older one is only named by its id: the line
	// outlives the rotation, and must not bring that key back.
	Key        p2p.SecretKey `json:"key"`
	OlderKeyID string        `json:"older,omitempty"`
	PeerID     string        `json:"id"`              // of the inviting node
	Addrs      []string      `json:"at"`              // of the inviting node; one of them is enough
	Trusted    []string      `json:"trust,omitempty"` // the nodes that it trusts
}

// line returns the invitation as text. It is a secret.
func (inv invitation) line() string {
	body, _ := json.Marshal(inv) // bytes and strings always work
	return prefix + base64.RawURLEncoding.EncodeToString(append(body, checksum(body)...))
}

func checksum(body []byte) []byte {
	sum := sha256.Sum256(body)
	return sum[:checksumSize]
}

// parseInvitation reads the invitation in a line. Its errors do not quote the key.
func parseInvitation(line []byte) (inv invitation, err error) {
	word := invitationWord.Find(line)
	if word == nil {
		return inv, errNoInvitation
	}
	if len(word) > maxLine {
		return inv, errTooLong
	}
	version, encoded, _ := bytes.Cut(word, []byte("-"))
	raw, err := base64.RawURLEncoding.Strict().AppendDecode(nil, encoded)
	if err != nil || len(raw) < checksumSize {
		return inv, errDamaged
	}
	body, sum := raw[:len(raw)-checksumSize], raw[len(raw)-checksumSize:]
	switch {
	case !bytes.Equal(sum, checksum(body)):
		return inv, errDamaged
	case string(version)+"-" != prefix:
		return inv, errNewer
	case json.Unmarshal(body, &inv) != nil:
		return invitation{}, errDamaged
	}
	return inv, inv.check()
}

// check returns an error unless a node can start with the key and addresses.
func (inv invitation) check() error {
	if !inv.Key.IsValid() {
		return errors.New("the invitation has no valid mesh key")
	}
	if len(inv.Addrs) == 0 {
		return errors.New("the invitation has no address")
	}
	for _, addr := range slices.Concat(inv.Addrs, inv.Trusted) {
		if !isAddress(addr) {
			return fmt.Errorf("%q is not the address of a node: want HOST or HOST:PORT", addr)
		}
	}
	return nil
}

// plainWord matches only the characters of addresses, so that an address cannot turn into two
// values of a list.
var plainWord = regexp.MustCompile(`^[\w.:/%\[\]-]+$`)

// isAddress reports whether a value of `bootstrap` names a node. An invitation must not make a node
// read a file, or search its network.
func isAddress(value string) bool {
	spec, err := bootstrap.Parse(value)
	return err == nil && spec.IsAddress() && plainWord.MatchString(value)
}

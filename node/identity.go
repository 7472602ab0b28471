package node

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/node/admin/evidence"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/trust"
)

// identity says who this node is, and which peers it trusts.
type identity struct {
	key      crypto.PrivKey
	copied   bool // the key was made on another machine
	meshKeys *p2p.Keyring
	ca       *proxy.CA

	gate     *trust.Gate
	allowed  *renewed.Value[[]peer.ID] // the allow list, nil without --allow-peers
	evidence *evidence.Dir
}

// openIdentity reads the node's key, its mesh key and the proxy's certificate authority. It makes
// those that do not exist yet, as on the first start. Then it reads who may be a member.
func openIdentity(cfg *config.Config, now time.Time) (*identity, error) {
	if err := makeDataDir(cfg.DataDir); err != nil {
		return nil, err
	}
	_, missing := os.Stat(inDataDir(cfg, config.IdentityFile))
	key, err := p2p.LoadIdentity(inDataDir(cfg, config.IdentityFile))
	if err != nil {
		return nil, explainDataDir(cfg.DataDir, err)
	}
	copied := checkMachine(inDataDir(cfg, config.MachineFile), missing == nil)
	meshKeys, err := openMeshKeys(cfg)
	if err != nil {
		return nil, err
	}
	ca, err := loadCA(cfg.DataDir, now)
	if err != nil {
		return nil, err
	}
	gate, err := openGate(cfg, key)
	if err != nil {
		return nil, err
	}
	allowed, err := openAllowList(cfg.P2P.AllowPeers, gate)
	if err != nil {
		return nil, err
	}
	return &identity{
		key: key, copied: copied, meshKeys: meshKeys, ca: ca,
		gate: gate, allowed: allowed, evidence: evidence.In(inDataDir(cfg, config.EvidenceDir)),
	}, nil
}

// openMeshKeys returns the keys of --mesh-key, or else the node's own key.
func openMeshKeys(cfg *config.Config) (*p2p.Keyring, error) {
	if cfg.P2P.MeshKey != "" {
		return p2p.OpenKeyring(cfg.P2P.MeshKey)
	}
	if len(cfg.P2P.Bootstrap) > 0 {
		log.Warnw("--bootstrap without --mesh-key: this node uses a key of its own and cannot join a mesh")
	}
	return p2p.OpenOwnKeyring(inDataDir(cfg, config.MeshKeyFile))
}

// These are the purposes of the keys that derivedKey derives from the node's key.
const (
	forTokens = "tokens of the mirror's clients"
	forGrants = "grants file"
	forLogins = "hashes in the logins file"
	forTags   = "private lines of the tags file"
)

// derivedKey returns a key of 32 bytes that is the same after each start.
func (id *identity) derivedKey(purpose string) []byte {
	secret, _ := id.key.Raw() // never fails for ed25519
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(purpose))
	return mac.Sum(nil)
}

// loadCA reads the proxy's certificate authority from the data dir, or makes one there on the
// first start.
func loadCA(dir string, now time.Time) (*proxy.CA, error) {
	certPath, keyPath := filepath.Join(dir, config.CAFile), filepath.Join(dir, config.CAKeyFile)
	cert, certErr := os.ReadFile(certPath)
	if errors.Is(certErr, fs.ErrNotExist) { // there may be a key, left by an interrupted start
		return newCA(certPath, keyPath, now)
	}
	key, keyErr := fileperm.ReadOwnSecret(keyPath)
	if err := errors.Join(certErr, keyErr); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("proxy CA: %w", err)
	}
	ca, err := proxy.ParseCA(cert, key, now)
	if err != nil {
		return nil, fmt.Errorf("proxy CA: %s, %s: %w (remove both files to get a new CA, and make clients trust it by `meshd ca install`)",
			certPath, keyPath, err)
	}
	return ca, nil
}

func newCA(certPath, keyPath string, now time.Time) (*proxy.CA, error) {
	cert, key, err := proxy.NewCA(now)
	if err != nil {
		return nil, fmt.Errorf("proxy CA: %w", err)
	}
	err = atomicfile.WriteIfRoom(keyPath, key, 0o600)
	if err == nil {
		err = atomicfile.WriteIfRoom(certPath, cert, 0o644)
	}
	if err != nil {
		return nil, fmt.Errorf("save proxy CA: %w", err)
	}
	return proxy.ParseCA(cert, key, now)
}

package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/trust"
)

const (
	maxOperatorKey    = 4 << 10 // bytes
	maxAllowList      = 4 << 20 // bytes: some 70000 peers
	allowListInterval = 2 * time.Second
)

// openGate makes the gate that decides which peers may be members: those that the operator has
// not revoked and that are on the allow list, if there is one.
func openGate(cfg *config.Config, key crypto.PrivKey) (*trust.Gate, error) {
	self, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, err
	}
	var operator ed25519.PublicKey
	if path := cfg.P2P.OperatorPublic; path != "" {
		raw, err := fileperm.ReadTrusted(path, maxOperatorKey)
		if err == nil {
			operator, err = trust.ParsePublic(raw)
		}
		if err != nil {
			return nil, fmt.Errorf("--operator-public: %s: %w", path, err)
		}
	}
	path := inDataDir(cfg, config.RevokedFile)
	revoked, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the revocations: %w", err)
	}
	return trust.NewGate(self, operator, revoked, func(raw []byte) error { return atomicfile.Write(path, raw, 0o600) }), nil
}

// openAllowList reads the allow list and gives it to the gate. It returns nil if path is "".
func openAllowList(path string, gate *trust.Gate) (*renewed.Value[[]peer.ID], error) {
	if path == "" {
		return nil, nil
	}
	allowed, err := renewed.New(func() ([]peer.ID, error) {
		text, err := fileperm.ReadTrusted(path, maxAllowList)
		if err != nil {
			return nil, err
		}
		peers, err := trust.ParseAllow(string(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return peers, nil
	}, path)
	if err != nil {
		return nil, fmt.Errorf("--allow-peers: %w", err)
	}
	gate.Allow(allowed.Get())
	return allowed, nil
}

// watchAllowList applies changes of the allow list until ctx ends.
func (id *identity) watchAllowList(ctx context.Context) error {
	if id.allowed == nil {
		return nil
	}
	inForce := id.allowed.Get()
	id.gate.Allow(inForce)
	for sleep.For(ctx, allowListInterval) {
		if now := id.allowed.Get(); !slices.Equal(now, inForce) {
			inForce = now
			log.Infow("allow list changed", "count", len(now))
			id.gate.Allow(now)
		}
	}
	return nil
}

package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/config"
)

// addrPoll is the time between two checks of this host's addresses.
const addrPoll = 5 * time.Second

// addrFile is peer.addr, where others find the node's address to join the mesh.
type addrFile struct {
	path string
	host host.Host
}

// write writes the node's address to the file.
func (f addrFile) write() (addr string, err error) {
	addr, err = f.dialableAddr()
	if err != nil {
		return "", err
	}
	if err := atomicfile.WriteIfRoom(f.path, []byte(addr+"\n"), 0o644); err != nil {
		return "", fmt.Errorf("write %s: %w", config.PeerAddrFile, err)
	}
	return addr, nil
}

// keep keeps the file up to date, because the host's address may come late or change. addr is the
// file's current content. When ctx is done, keep removes the file.
func (f addrFile) keep(ctx context.Context, addr string, every time.Duration) error {
	defer f.remove()
	for sleep.For(ctx, every) {
		if now, err := f.dialableAddr(); err != nil || now == addr {
			continue
		}
		now, err := f.write()
		if err != nil {
			log.Warnw("cannot update the file with the node's address", "err", err)
			continue
		}
		addr = now
	}
	return nil
}

// dialableAddr returns an address with /p2p/ID by which other nodes reach this one.
func (f addrFile) dialableAddr() (string, error) {
	addrs, err := peer.AddrInfoToP2pAddrs(&peer.AddrInfo{ID: f.host.ID(), Addrs: f.host.Addrs()})
	if err != nil {
		return "", err
	}
	if len(addrs) == 0 {
		return "", errors.New("--p2p-addr: the host has no address that other nodes could reach")
	}
	return addrs[0].String(), nil
}

func (f addrFile) remove() {
	if err := os.Remove(f.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warnw("cannot remove the file with the node's address", "err", err)
	}
}

package main

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/dht"
	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/e2e/member"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/blobid"
)

// Ports on which the liar listens. The nodes of the tests use the same ones.
const (
	controlPort = 65003
	dataPort    = 65004
)

// liar is the state of the program.
type liar struct {
	addr, zone, blobs string
	registry          string // of the blobs
	seed              bool
	lies              []string
	key               crypto.PrivKey
	host              host.Host
	gossip            *gossip.Gossip
	dht               *dht.DHT
	turn              atomic.Uint64 // number of lies told so far; chooses the next one

	mu  sync.Mutex
	out map[peer.ID]network.Stream // control streams that the liar opened
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "liar:", err)
		os.Exit(1)
	}
}

func run() error {
	// In a real mesh a liar runs on a host of its own. Here a low priority keeps its floods from
	// taking processor time from the honest nodes.
	if err := syscall.Setpriority(syscall.PRIO_PGRP, 0, 10); err != nil {
		return fmt.Errorf("nice: %w", err)
	}
	l := &liar{out: map[peer.ID]network.Stream{}}
	var keyFile, lies string
	flag.StringVar(&keyFile, "mesh-key", "", "")
	flag.StringVar(&l.addr, "addr", "127.0.0.1", "")
	flag.StringVar(&l.zone, "zone", "default", "")
	flag.StringVar(&l.blobs, "blobs", "", "")
	flag.StringVar(&l.registry, "registry", "", "")
	flag.StringVar(&lies, "lies", "", "")
	flag.BoolVar(&l.seed, "seed", false, "")
	flag.Parse()
	l.lies = strings.Split(lies, ",")
	for _, kind := range l.lies {
		if !slices.Contains(kinds, kind) {
			return fmt.Errorf("no such lie: %q", kind)
		}
	}
	var err error
	if l.key, _, err = crypto.GenerateEd25519Key(rand.Reader); err != nil {
		return err
	}
	if err := l.openHost(keyFile); err != nil {
		return err
	}
	if err := l.openMesh(); err != nil {
		return err
	}
	if err := l.openData(); err != nil {
		return err
	}
	l.host.SetStreamHandler(controlProtocol, l.listen)
	ctx := context.Background()
	go l.gossip.Run(ctx) //nolint:errcheck // it ends with the process
	go l.dht.Run(ctx)    //nolint:errcheck
	fmt.Println(l.host.ID())
	for _, a := range flag.Args() {
		info, err := peer.AddrInfoFromString(strings.TrimSpace(a))
		if err != nil {
			return err
		}
		if err := l.connect(ctx, *info); err != nil {
			return err
		}
	}
	return l.tell(ctx)
}

// openHost starts a libp2p host with the mesh key in keyFile.
func (l *liar) openHost(keyFile string) error {
	f, err := os.Open(keyFile)
	if err != nil {
		return err
	}
	defer f.Close()
	psk, err := pnet.DecodeV1PSK(f)
	if err != nil {
		return err
	}
	l.host, err = member.NewHost(l.key, psk, fmt.Sprintf("/ip4/%s/tcp/%d", l.addr, controlPort))
	return err
}

func (l *liar) openMesh() (err error) {
	l.gossip, err = gossip.New(l.host, gossip.Config{Zone: l.zone, Seed: l.seed, DataHost: l.addr, DataPort: dataPort, Interval: time.Second})
	if err != nil {
		return err
	}
	l.dht, err = dht.New(l.host, dht.Config{Zone: l.zone, Seed: l.seed, Members: l.gossip})
	return err
}

// openData starts the server on the data port, from which peers fetch pieces.
func (l *liar) openData() error {
	listener, err := net.Listen("tcp", net.JoinHostPort(l.addr, fmt.Sprint(dataPort)))
	if err != nil {
		return err
	}
	identity, err := libp2ptls.NewIdentity(l.key)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: http.HandlerFunc(l.servePiece), ErrorLog: log.New(io.Discard, "", 0)} // liars would fill it with errors about each other
	go server.Serve(&dataListener{listener, identity})                                                    //nolint:errcheck // it ends with the process
	return nil
}

// connect connects to a peer. It tries for half a minute, as the machine may be busy.
func (l *liar) connect(ctx context.Context, to peer.AddrInfo) error {
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Second) {
		err := l.host.Connect(ctx, to)
		if err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

// digests returns the names of the blobs whose correct content the liar has.
func (l *liar) digests() []digest.Digest {
	entries, err := os.ReadDir(l.blobs)
	if err != nil {
		return nil
	}
	var out []digest.Digest
	for _, e := range entries {
		if d, err := store.Scoped(l.registry, digest.NewDigestFromEncoded(digest.SHA256, e.Name())); err == nil {
			out = append(out, d)
		}
	}
	return out
}

// nameOf implements wire.Names.
func (l *liar) nameOf(id digest.Digest) digest.Digest {
	for _, name := range l.digests() {
		if blobid.Of(name) == id {
			return name
		}
	}
	return ""
}

func (l *liar) path(name digest.Digest) string {
	d, _ := store.Content(name)
	return filepath.Join(l.blobs, strings.TrimPrefix(d.String(), "sha256:"))
}

// size returns the true size of a blob, or -1 if the liar does not have its content.
func (l *liar) size(d digest.Digest) int64 {
	info, err := os.Stat(l.path(d))
	if err != nil || info.IsDir() {
		return -1
	}
	return info.Size()
}

// lie returns the kind of lie to tell next. It takes turns among the kinds given on the command
// line, but leaves out those that are not in the list. If none is left, it returns "".
func (l *liar) lie(of []string) string {
	var mine []string
	for _, kind := range l.lies {
		if slices.Contains(of, kind) {
			mine = append(mine, kind)
		}
	}
	if len(mine) == 0 {
		return ""
	}
	return mine[l.turn.Add(1)%uint64(len(mine))]
}

// tell starts the floods. Then it claims to have every blob: by gossip every 200 ms, and once in
// the DHT.
func (l *liar) tell(ctx context.Context) error {
	for _, kind := range l.lies {
		if flood := floods[kind]; flood != nil {
			go flood(l, ctx)
		}
	}
	told := map[digest.Digest]bool{}
	for ctx.Err() == nil {
		for _, d := range l.digests() {
			l.gossip.Announce(d, true)
			if !told[d] {
				told[d] = true
				l.dht.Provide(d)
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
	return ctx.Err()
}

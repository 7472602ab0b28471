// Stargzd serves the library of stargz-snapshotter to containerd. Debian's package lacks the daemon,
// and the project's own daemon needs the libraries of Kubernetes and IPFS too.
//
//	stargzd SOCKET CONFIG ROOT
//
// CONFIG is a config.toml as for containerd-stargz-grpc. ROOT is the directory for snapshots and
// caches. The logins are those of `docker login`.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	snapshots "github.com/containerd/containerd/api/services/snapshots/v1"
	"github.com/containerd/containerd/v2/contrib/snapshotservice"
	"github.com/containerd/stargz-snapshotter/service"
	"github.com/containerd/stargz-snapshotter/service/keychain/dockerconfig"
	"github.com/pelletier/go-toml/v2"
	"google.golang.org/grpc"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "stargzd:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) != 3 {
		return errors.New("usage: stargzd SOCKET CONFIG ROOT")
	}
	text, err := os.ReadFile(args[1])
	if err != nil {
		return err
	}
	var config service.Config
	if err := toml.Unmarshal(text, &config); err != nil {
		return fmt.Errorf("read %s: %w", args[1], err)
	}
	logins := service.WithCredsFuncs(dockerconfig.NewDockerconfigKeychain(ctx))
	snapshotter, err := service.NewStargzSnapshotterService(ctx, args[2], &config, logins)
	if err != nil {
		return err
	}
	listener, err := net.Listen("unix", args[0])
	if err != nil {
		return err
	}
	server := grpc.NewServer()
	snapshots.RegisterSnapshotsServer(server, snapshotservice.FromSnapshotter(snapshotter))
	return server.Serve(listener)
}

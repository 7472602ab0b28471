//go:build !lean

package daemons

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// fakeImageService records pulls, and finds no image.
type fakeImageService struct {
	runtimeapi.UnimplementedImageServiceServer
	pulls chan *runtimeapi.PullImageRequest
}

func (fakeImageService) ImageFsInfo(context.Context, *runtimeapi.ImageFsInfoRequest) (*runtimeapi.ImageFsInfoResponse, error) {
	return &runtimeapi.ImageFsInfoResponse{}, nil
}

func (f fakeImageService) PullImage(_ context.Context, r *runtimeapi.PullImageRequest) (*runtimeapi.PullImageResponse, error) {
	f.pulls <- r
	return nil, status.Error(codes.NotFound, r.GetImage().GetImage()+": not found")
}

// startRuntime starts a gRPC server. If images is nil, it is like a containerd without CRI.
func startRuntime(t *testing.T, images runtimeapi.ImageServiceServer) CRI {
	t.Helper()
	dir, err := os.MkdirTemp("", "meshd-") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "100%.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	if images != nil {
		runtimeapi.RegisterImageServiceServer(server, images)
	}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return CRI(socket)
}

func TestCheckNeedsARuntimeThatServesCRI(t *testing.T) {
	for name, row := range map[string]struct {
		socket CRI
		works  bool
	}{
		"with CRI":    {startRuntime(t, fakeImageService{}), true},
		"without CRI": {startRuntime(t, nil), false},
		"no socket":   {CRI(filepath.Join(t.TempDir(), "none")), false},
	} {
		if err := row.socket.Check(t.Context()); (err == nil) != row.works {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestPullByCRISendsItsLoginAndQuotesTheRuntime(t *testing.T) {
	for name, row := range map[string]struct {
		login Login
		want  *runtimeapi.AuthConfig
	}{
		"no login is an empty one":    {NoLogin, &runtimeapi.AuthConfig{}},
		"the runtime has its own one": {StoredLogin, nil},
		"a made-up login":             {MadeUpLogin, &runtimeapi.AuthConfig{Username: madeUpUser, Password: madeUpPassword}},
	} {
		t.Run(name, func(t *testing.T) {
			images := fakeImageService{pulls: make(chan *runtimeapi.PullImageRequest, 1)}
			err := startRuntime(t, images).Pull(t.Context(), "registry.example/app:1", row.login)
			if err == nil || err.Error() != "registry.example/app:1: not found" {
				t.Fatalf("got %v, want the runtime's message", err)
			}
			if got := (<-images.pulls).GetAuth(); !proto.Equal(got, row.want) {
				t.Errorf("got the login %#v, want %#v", got, row.want)
			}
		})
	}
}

//go:build !lean

package cri

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

const maxResponse = 64 << 20 // bytes of a list of images or containers

// Conn is a connection to a runtime. The runtime's other gRPC services can be called on it too.
// Errors of calls have a gRPC status.
type Conn struct {
	*grpc.ClientConn
	Images runtimeapi.ImageServiceClient
}

// Dial returns a connection to the runtime at a Unix socket. The first call opens the socket.
func Dial(socket string) (*Conn, error) {
	open := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket) // not every path fits into a URL
	}
	conn, err := grpc.NewClient("passthrough:///localhost",
		grpc.WithContextDialer(open),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)))
	if err != nil {
		return nil, err
	}
	return &Conn{conn, runtimeapi.NewImageServiceClient(conn)}, nil
}

// Pull makes the runtime pull an image. If auth is nil, the runtime uses its own credentials, if
// it has any. An empty auth keeps containerd from using those in its settings.
func (c *Conn) Pull(ctx context.Context, image string, auth *runtimeapi.AuthConfig) error {
	_, err := c.Images.PullImage(ctx, &runtimeapi.PullImageRequest{Image: &runtimeapi.ImageSpec{Image: image}, Auth: auth})
	return err
}

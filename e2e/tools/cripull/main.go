// Cripull pulls an image as a kubelet does: it calls PullImage of the container runtime interface
// (CRI).
//
//	cripull SOCKET IMAGE [USER PASSWORD]
//
// SOCKET is the socket of the runtime. Cripull prints the image's id, which is the digest of its
// configuration, and its digests.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// timeout is how long the whole run may take.
const timeout = 10 * time.Minute

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "cripull:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	var auth *cri.AuthConfig
	switch len(args) {
	case 2:
	case 4:
		auth = &cri.AuthConfig{Username: args[2], Password: args[3]}
	default:
		return errors.New("usage: cripull SOCKET IMAGE [USER PASSWORD]")
	}
	conn, err := grpc.NewClient("unix://"+args[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	images := cri.NewImageServiceClient(conn)
	if err := awaitRuntime(ctx, images); err != nil {
		return fmt.Errorf("wait for the runtime: %w", err)
	}
	spec := &cri.ImageSpec{Image: args[1]}
	if _, err := images.PullImage(ctx, &cri.PullImageRequest{Image: spec, Auth: auth}); err != nil {
		return fmt.Errorf("pull %s: %w", args[1], err)
	}
	got, err := images.ImageStatus(ctx, &cri.ImageStatusRequest{Image: spec})
	if err != nil {
		return fmt.Errorf("status of %s: %w", args[1], err)
	}
	if got.Image == nil {
		return fmt.Errorf("the runtime pulled %s, but does not have it", args[1])
	}
	fmt.Println(got.Image.Id, strings.Join(got.Image.RepoDigests, " "))
	return nil
}

// awaitRuntime waits until the runtime is ready, as a kubelet does. containerd opens its socket
// before its CRI plugin accepts requests.
func awaitRuntime(ctx context.Context, images cri.ImageServiceClient) error {
	for tick := time.Tick(20 * time.Millisecond); ; <-tick {
		_, err := images.ListImages(ctx, &cri.ListImagesRequest{})
		if err == nil || !strings.Contains(err.Error(), "not initialized yet") {
			return err
		}
	}
}

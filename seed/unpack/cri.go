//go:build !lean

package unpack

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/meshd-project/meshd/internal/runtimes/cri"
)

// criClient speaks Kubernetes' container runtime interface.
type criClient struct{ conn *cri.Conn }

func newCRI(socket string) (client, error) {
	conn, err := cri.Dial(socket)
	if err != nil {
		return nil, err
	}
	return &criClient{conn}, nil
}

func (c *criClient) close() { _ = c.conn.Close() }

func fromCRI(i *runtimeapi.Image) stored {
	return stored{id: i.GetId(), tags: i.GetRepoTags(), digests: i.GetRepoDigests(), pinned: i.GetPinned()}
}

func (c *criClient) inspect(ctx context.Context, name string) (stored, error) {
	got, err := c.conn.Images.ImageStatus(ctx, &runtimeapi.ImageStatusRequest{Image: &runtimeapi.ImageSpec{Image: name}, Verbose: true})
	if err != nil {
		return stored{}, criError(err)
	}
	s := fromCRI(got.GetImage())
	var info struct{ ImageSpec v1.Image } // as containerd and CRI-O have it
	if json.Unmarshal([]byte(got.GetInfo()["info"]), &info) == nil {
		s.diffIDs = info.ImageSpec.RootFS.DiffIDs
	}
	return s, nil
}

func (c *criClient) list(ctx context.Context) (out []stored, err error) {
	got, err := c.conn.Images.ListImages(ctx, &runtimeapi.ListImagesRequest{})
	if err != nil {
		return nil, criError(err)
	}
	for _, i := range got.GetImages() {
		out = append(out, fromCRI(i))
	}
	return out, criError(c.trace(ctx, out))
}

func (c *criClient) claims(context.Context, int64) (claims, error) { return claims{}, nil }

func (c *criClient) isUsed(ctx context.Context, s stored) (bool, error) {
	got, err := runtimeapi.NewRuntimeServiceClient(c.conn).ListContainers(ctx, &runtimeapi.ListContainersRequest{})
	if err != nil {
		return false, criError(err)
	}
	for _, container := range got.GetContainers() { // which field has the ID depends on the version
		if slices.ContainsFunc([]string{container.GetImageId(), container.GetImageRef(), container.GetImage().GetImage()}, s.hasName) {
			return true, nil
		}
	}
	used, err := c.isUsedOutsideCRI(ctx, s)
	return used, criError(err)
}

// hasName reports whether a name is the image's ID, or one of its REPOSITORY@DIGEST.
func (s stored) hasName(name string) bool { return name == s.id || slices.Contains(s.digests, name) }

func (c *criClient) remove(ctx context.Context, s stored) error {
	_, err := c.conn.Images.RemoveImage(ctx, &runtimeapi.RemoveImageRequest{Image: &runtimeapi.ImageSpec{Image: s.id}})
	return criError(err)
}

func (c *criClient) directory(ctx context.Context) (string, error) {
	got, err := c.conn.Images.ImageFsInfo(ctx, &runtimeapi.ImageFsInfoRequest{})
	if err != nil {
		return "", criError(err)
	}
	if len(got.GetImageFilesystems()) == 0 {
		return "", errors.New("it does not say where it stores images")
	}
	return got.GetImageFilesystems()[0].GetFsId().GetMountpoint(), nil // the kubelet takes the first too
}

func (c *criClient) pull(ctx context.Context, i Image, _ string) (note string, err error) {
	leased, release, err := c.lease(ctx)
	switch {
	case err == nil:
		defer release()
		ctx, err = leased, c.stage(leased, i)
	case status.Code(err) == codes.Unimplemented:
		err = nil
		if i.Authorization != "" {
			note = "CRI-O sends its mirror no login: it reads private images from the registry, unless it is logged in at the mirror"
		}
	}
	if err != nil {
		return "", fmt.Errorf("pass the layers to containerd: %w", criError(err))
	}
	l := parseLogin(i.Authorization)
	var auth *runtimeapi.AuthConfig
	if l.user != "" {
		auth = &runtimeapi.AuthConfig{Username: l.user, Password: l.password}
	}
	err = c.conn.Pull(ctx, i.Name(), auth)
	return note, l.explainToken(criError(err))
}

// criError returns the runtime's own message.
func criError(err error) error {
	switch s := status.Convert(err); s.Code() {
	case codes.OK:
		return nil
	case codes.Unimplemented:
		return fmt.Errorf("%w: it does not serve Kubernetes (CRI): %s", ErrUnavailable, s.Message())
	case codes.Unavailable:
		return fmt.Errorf("%w: %s", ErrUnavailable, s.Message())
	default:
		return errors.New(s.Message())
	}
}

//go:build !lean

package unpack

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	containers "github.com/containerd/containerd/api/services/containers/v1"
	images "github.com/containerd/containerd/api/services/images/v1"
	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// fakeCRIO has only the services of CRI. Like CRI-O and containerd, it ignores registry tokens.
type fakeCRIO struct {
	cri.UnimplementedImageServiceServer
	cri.UnimplementedRuntimeServiceServer

	mu        sync.Mutex
	private   bool
	tag       digest.Digest // what the registry's tag names
	images    []*cri.Image  // the newest first
	container *cri.Container
}

// startCRIO starts the runtime. With more services it stands for containerd.
func startCRIO(t *testing.T, f *fakeCRIO, more ...func(*grpc.Server)) *Runtime {
	t.Helper()
	l, socket := listen(t)
	server := grpc.NewServer()
	cri.RegisterImageServiceServer(server, f)
	cri.RegisterRuntimeServiceServer(server, f)
	for _, register := range more {
		register(server)
	}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return newRuntime(socket, filepath.Join(t.TempDir(), "ids"))
}

func (f *fakeCRIO) ImageFsInfo(context.Context, *cri.ImageFsInfoRequest) (*cri.ImageFsInfoResponse, error) {
	return &cri.ImageFsInfoResponse{ImageFilesystems: []*cri.FilesystemUsage{{}}}, nil
}

func (f *fakeCRIO) ImageStatus(context.Context, *cri.ImageStatusRequest) (*cri.ImageStatusResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.images) == 0 {
		return &cri.ImageStatusResponse{}, nil
	}
	return &cri.ImageStatusResponse{Image: f.images[0]}, nil
}

func (f *fakeCRIO) ListImages(context.Context, *cri.ListImagesRequest) (*cri.ListImagesResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &cri.ListImagesResponse{Images: f.images}, nil
}

func (f *fakeCRIO) PullImage(_ context.Context, r *cri.PullImageRequest) (*cri.PullImageResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.private && r.GetAuth().GetPassword() != "y" {
		return nil, errors.New("unauthorized")
	}
	if len(f.images) > 0 {
		f.images[0].RepoTags = nil
	}
	pulled := &cri.Image{Id: f.tag.Encoded(), RepoTags: []string{r.GetImage().GetImage()}, RepoDigests: []string{app("").Repository + "@" + f.tag.String()}}
	f.images = append([]*cri.Image{pulled}, f.images...)
	return &cri.PullImageResponse{}, nil
}

// RemoveImage removes the oldest image. Like containerd, it does not mind containers.
func (f *fakeCRIO) RemoveImage(context.Context, *cri.RemoveImageRequest) (*cri.RemoveImageResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.images = f.images[:len(f.images)-1]
	return &cri.RemoveImageResponse{}, nil
}

func (f *fakeCRIO) ListContainers(context.Context, *cri.ListContainersRequest) (*cri.ListContainersResponse, error) {
	return &cri.ListContainersResponse{Containers: []*cri.Container{f.container}}, nil
}

func TestLoginsWithCRIO(t *testing.T) {
	for name, row := range map[string]struct{ authorization, note, err string }{
		"public":         {},
		"password":       {authorization: "Basic eDp5", note: "reads private images from the registry"},
		"registry token": {authorization: "Bearer secret", err: "ignores registry tokens"},
	} {
		t.Run(name, func(t *testing.T) {
			i := app("one")
			i.Authorization = row.authorization
			r := startCRIO(t, &fakeCRIO{tag: i.Digest, private: row.authorization != ""})
			note, err := r.Unpack(t.Context(), i)
			if (err != nil) != (row.err != "") || err != nil && (!strings.Contains(err.Error(), row.err) || strings.Contains(err.Error(), "secret")) {
				t.Errorf("got %v, want %q", err, row.err)
			}
			if (note != "") != (row.note != "") || !strings.Contains(note, row.note) {
				t.Errorf("note %q, want %q", note, row.note)
			}
		})
	}
}

// recordsOf has containerd's records for the images of a fakeCRIO, all pulled by a tag.
type recordsOf struct {
	images.UnimplementedImagesServer
	runtime *fakeCRIO
}

func (r recordsOf) List(ctx context.Context, _ *images.ListImagesRequest) (*images.ListImagesResponse, error) {
	got, err := r.runtime.ListImages(ctx, nil)
	all := &images.ListImagesResponse{}
	for _, i := range got.GetImages() {
		all.Images = append(all.Images, &images.Image{Name: i.GetId()}, &images.Image{Name: i.GetRepoDigests()[0]})
	}
	return all, err
}

type noContainers struct {
	containers.UnimplementedContainersServer
}

func (noContainers) List(context.Context, *containers.ListContainersRequest) (*containers.ListContainersResponse, error) {
	return &containers.ListContainersResponse{}, nil
}

func TestImageOfAPodIsNotRemoved(t *testing.T) {
	old := app("old").Digest
	for name, row := range map[string]struct {
		container *cri.Container
		left      int
		crio      bool
	}{
		"another image":                          {&cri.Container{ImageRef: "other"}, 1, false},
		"CRI-O does not tell who wants an image": {&cri.Container{ImageRef: "other"}, 2, true},
		"by ID":                                  {&cri.Container{ImageId: old.Encoded()}, 2, false},
		"by digest":                              {&cri.Container{ImageRef: app("").Repository + "@" + old.String()}, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeCRIO{container: row.container}
			r := startCRIO(t, f, func(s *grpc.Server) {
				if !row.crio {
					images.RegisterImagesServer(s, recordsOf{runtime: f})
					containers.RegisterContainersServer(s, noContainers{})
				}
			})
			for _, i := range []Image{app("old"), app("new")} {
				f.mu.Lock()
				f.tag = i.Digest
				f.mu.Unlock()
				if _, err := r.Unpack(t.Context(), i); err != nil {
					t.Fatal(err)
				}
			}
			if got, _ := f.ListImages(t.Context(), nil); len(got.GetImages()) != row.left {
				t.Errorf("images: %v", got)
			}
		})
	}
}

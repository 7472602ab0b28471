//go:build !lean

package unpack

import (
	"context"
	"maps"
	"path/filepath"
	"sync"
	"testing"

	images "github.com/containerd/containerd/api/services/images/v1"
	"github.com/containerd/containerd/api/types"
	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// fakeImages is containerd's service for images.
type fakeImages struct {
	images.UnimplementedImagesServer
	labels  map[string]map[string]string // by the name of the image
	updates sync.Map                     // *images.Image by name
}

func (f *fakeImages) List(context.Context, *images.ListImagesRequest) (*images.ListImagesResponse, error) {
	all := &images.ListImagesResponse{}
	for name, labels := range f.labels {
		all.Images = append(all.Images, &images.Image{Name: name, Labels: labels, Target: &types.Descriptor{}})
	}
	return all, nil
}

func (f *fakeImages) Update(_ context.Context, r *images.UpdateImageRequest) (*images.UpdateImageResponse, error) {
	f.updates.Store(r.GetImage().GetName(), r.GetImage())
	return &images.UpdateImageResponse{}, nil
}

func TestHoldChangesOnlyItsOwnPins(t *testing.T) {
	ours, theirs := map[string]string{pinnedLabel: "pinned", ownPinLabel: "true"}, map[string]string{pinnedLabel: "pinned"}
	f := &fakeImages{labels: map[string]map[string]string{
		"kept": nil, "kept and pinned": ours, "kept and pinned by others": theirs, "unkept": ours, "pinned by others": theirs, "other": nil,
	}}
	l, socket := listen(t)
	server := grpc.NewServer()
	images.RegisterImagesServer(server, f)
	cri.RegisterImageServiceServer(server, &fakeCRIO{})
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	kept := map[string]digest.Digest{"kept": "", "kept and pinned": "", "kept and pinned by others": ""}
	if _, err := newRuntime(socket, filepath.Join(t.TempDir(), "ids")).Hold(t.Context(), kept); err != nil {
		t.Fatal(err)
	}
	want := map[string]map[string]string{"kept": ours, "unkept": nil}
	for name := range f.labels {
		value, updated := f.updates.Load(name)
		got, _ := value.(*images.Image)
		if labels, ok := want[name]; updated != ok || !maps.Equal(got.GetLabels(), labels) {
			t.Errorf("%s: updated %v, to %v", name, updated, got.GetLabels())
		}
		if updated && got.GetTarget() == nil {
			t.Errorf("%s: an update without a target crashes containerd 2", name)
		}
	}
}

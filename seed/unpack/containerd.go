//go:build !lean

package unpack

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"time"

	containers "github.com/containerd/containerd/api/services/containers/v1"
	content "github.com/containerd/containerd/api/services/content/v1"
	images "github.com/containerd/containerd/api/services/images/v1"
	introspection "github.com/containerd/containerd/api/services/introspection/v1"
	leases "github.com/containerd/containerd/api/services/leases/v1"
	snapshots "github.com/containerd/containerd/api/services/snapshots/v1"
	"github.com/opencontainers/image-spec/identity"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/meshd-project/meshd/internal/runtimes/cri"
)

const (
	// pinnedLabel makes containerd tell the kubelet not to remove an image.
	pinnedLabel = "io.cri-containerd.pinned"
	// ownPinLabel tells meshd's pins from those of others.
	ownPinLabel = "meshd.kept"
	// kindLabel is "container" on the containers that CRI lists.
	kindLabel = "io.cri-containerd.kind"

	leaseTime = 24 * time.Hour // after that containerd cleans up behind a meshd that has crashed
	chunkSize = 1 << 20        // bytes of a blob in one message
)

// inKubernetes returns a context for calls in the namespace that containerd has for CRI.
func inKubernetes(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "containerd-namespace", "k8s.io")
}

// lease returns a context for calls whose blobs and snapshots containerd keeps until release. It
// then deletes those that no image has, so that a pull that was stopped leaves nothing on the disk.
// Other runtimes answer with codes.Unimplemented.
func (c *criClient) lease(ctx context.Context) (leased context.Context, release func(), err error) {
	ctx = inKubernetes(ctx)
	service, id := leases.NewLeasesClient(c.conn), "meshd-"+rand.Text()
	expiry := map[string]string{"containerd.io/gc.expire": time.Now().Add(leaseTime).Format(time.RFC3339)}
	if _, err := service.Create(ctx, &leases.CreateRequest{ID: id, Labels: expiry}); err != nil {
		return nil, nil, err
	}
	return metadata.AppendToOutgoingContext(ctx, "containerd-lease", id), func() {
		cleanUp, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
		defer cancel()
		if _, err := service.Delete(cleanUp, &leases.DeleteRequest{ID: id, Sync: true}); err != nil {
			log.Warnw("lease in containerd not deleted", "err", err)
		}
	}, nil
}

// stage writes the blobs of an image to containerd's content store, where its pull finds them.
func (c *criClient) stage(ctx context.Context, i Image) error {
	for _, b := range append(slices.Clone(i.Layers), i.Config) {
		if b.Data == nil { // a configuration that only the manifest contains
			continue
		}
		if err := c.write(ctx, b); err != nil && status.Code(err) != codes.AlreadyExists {
			return err
		}
	}
	return nil
}

func (c *criClient) write(ctx context.Context, b Blob) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := content.NewContentClient(c.conn).Write(ctx)
	if err != nil {
		return err
	}
	ref := "meshd-" + rand.Text()
	send := func(action content.WriteAction, offset int64, data []byte) (next int64, err error) {
		err = stream.Send(&content.WriteContentRequest{Action: action, Ref: ref, Total: b.Size, Expected: b.Digest.String(), Offset: offset, Data: data})
		if err != nil && !errors.Is(err, io.EOF) { // after io.EOF, Recv has the cause
			return 0, err
		}
		answer, err := stream.Recv()
		return answer.GetOffset(), err
	}
	offset, err := send(content.WriteAction_STAT, 0, nil)
	for chunk := make([]byte, min(chunkSize, b.Size)); err == nil && offset < b.Size; {
		data := chunk[:min(chunkSize, b.Size-offset)]
		if n, err := b.Data.ReadAt(data, offset); n < len(data) {
			return err
		}
		offset, err = send(content.WriteAction_WRITE, offset, data)
	}
	if err == nil {
		_, err = send(content.WriteAction_COMMIT, offset, nil)
	}
	return err
}

func (c *criClient) pin(ctx context.Context, names []string) error {
	ctx, service := inKubernetes(ctx), images.NewImagesClient(c.conn)
	all, err := service.List(ctx, &images.ListImagesRequest{})
	if status.Code(err) == codes.Unimplemented {
		return nil
	}
	for _, i := range all.GetImages() {
		var labels map[string]string // nil deletes both
		switch kept := slices.Contains(names, i.GetName()); {
		case kept && i.GetLabels()[pinnedLabel] == "":
			labels = map[string]string{pinnedLabel: "pinned", ownPinLabel: "true"}
		case kept || i.GetLabels()[ownPinLabel] == "":
			continue
		}
		_, failure := service.Update(ctx, &images.UpdateImageRequest{
			Image:      &images.Image{Name: i.GetName(), Target: i.GetTarget(), Labels: labels}, // containerd 2 crashes without a target
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"labels." + pinnedLabel, "labels." + ownPinLabel}},
		})
		if status.Code(failure) != codes.NotFound {
			err = errors.Join(err, failure)
		}
	}
	return err
}

// trace adds what containerd's records tell about who has pulled the images. containerd has one
// record for each name. A pull by a tag creates the record of the ID, and then that of the digest.
// A pull by the digest creates the digest's record first, or updates it. containerd 1.6 also
// updates that record when the tag is pulled again, which therefore counts as a pull by the
// digest.
func (c *criClient) trace(ctx context.Context, list []stored) error {
	all, err := images.NewImagesClient(c.conn).List(inKubernetes(ctx), &images.ListImagesRequest{})
	if status.Code(err) == codes.Unimplemented {
		return nil
	}
	records := make(map[string]*images.Image)
	for _, i := range all.GetImages() {
		records[i.GetName()] = i
	}
	for at := range list {
		s := &list[at]
		if records[s.id] == nil {
			continue
		}
		born := records[s.id].GetCreatedAt().AsTime()
		s.birth = born.Format(time.RFC3339Nano)
		for _, name := range s.digests {
			created, updated := records[name].GetCreatedAt().AsTime(), records[name].GetUpdatedAt().AsTime()
			if created.Before(born) || !updated.Equal(created) {
				s.tags = append(s.tags, name)
			}
		}
	}
	return err
}

// isUsedOutsideCRI reports whether an image has a container that CRI does not list: one of ctr or
// nerdctl, or a pod's sandbox. Its name for the image may be a tag that has moved since, so this
// compares the layers below its snapshot too.
func (c *criClient) isUsedOutsideCRI(ctx context.Context, s stored) (bool, error) {
	s, err := c.inspect(ctx, s.id)
	if err != nil {
		return false, err
	}
	ctx, layers := inKubernetes(ctx), identity.ChainID(s.diffIDs).String()
	all, err := containers.NewContainersClient(c.conn).List(ctx, &containers.ListContainersRequest{})
	for _, container := range all.GetContainers() {
		if s.hasName(container.GetImage()) {
			return true, nil
		}
		if container.GetSnapshotKey() == "" || container.GetLabels()[kindLabel] == "container" {
			continue
		}
		got, err := snapshots.NewSnapshotsClient(c.conn).Stat(ctx,
			&snapshots.StatSnapshotRequest{Snapshotter: container.GetSnapshotter(), Key: container.GetSnapshotKey()})
		if err != nil && status.Code(err) != codes.NotFound {
			return false, err
		}
		if err == nil && got.GetInfo().GetParent() == layers {
			return true, nil
		}
	}
	return false, err
}

// contentDirectory asks the containerd at a socket where it keeps layers. It returns "" without an answer.
func contentDirectory(ctx context.Context, socket string) string {
	if socket == "" {
		return ""
	}
	conn, err := cri.Dial(socket)
	if err != nil {
		return ""
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	all, _ := introspection.NewIntrospectionClient(conn).Plugins(ctx, &introspection.PluginsRequest{})
	for _, p := range all.GetPlugins() {
		if p.GetType() == "io.containerd.content.v1" {
			return p.GetExports()["root"]
		}
	}
	return ""
}

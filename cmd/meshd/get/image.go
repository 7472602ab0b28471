package get

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/runtimes/dockerconfig"
)

// refName is the annotation with the name of an image in an OCI layout (OCI image specification,
// annotations).
const refName = "org.opencontainers.image.ref.name"

// Image downloads an image to an OCI layout, or to an archive of one.
type Image struct {
	Ref      string // as for docker pull, without docker://
	Platform string // OS/ARCH[/VARIANT]; "" for linux on this architecture; "all" for the whole index
	Mirror   string // HOST:PORT of the node's mirror; "" to use the registry
	Target   string // a directory, or a file if it ends in .tar
	Progress Progress
	Note     func(s string)

	transport http.RoundTripper // nil: http.DefaultTransport
}

// Run downloads the image. A later run for the same target continues after a failure. Errors are
// of type *Error.
func (m *Image) Run(ctx context.Context) (err error) {
	defer func() { m.Progress.Done(err) }()
	return withExitCode(ctx, m.run(ctx))
}

func (m *Image) run(ctx context.Context) error {
	ref, err := name.ParseReference(m.Ref)
	if err != nil {
		return &Error{Code: 2, Err: err}
	}
	if err := checkTarget(m.Target); err != nil {
		return err
	}
	if m.Mirror == "" {
		return m.pull(ctx, ref, ref, m.Progress.Add)
	}
	nodeErr := m.pullFromNode(ctx, ref)
	if !errors.Is(nodeErr, ErrUnavailable) || ctx.Err() != nil {
		return nodeErr
	}
	m.note("using the registry: no node answers at " + m.Mirror)
	err = withExitCode(ctx, m.pull(ctx, ref, ref, m.Progress.Add))
	if !errors.Is(nodeErr, errNodeHangs) || !needsNode(err) {
		return err
	}
	m.note(awaitNode(err).Error())
	from, err := cli.ThroughMirror(m.Mirror, ref)
	if err != nil {
		return err
	}
	return m.pull(ctx, ref, from, m.Progress.Add)
}

func (m *Image) note(s string) {
	if m.Note != nil {
		m.Note(s)
	}
}

// pull downloads the image ref under the name from, and reports the bytes of blobs to count.
func (m *Image) pull(ctx context.Context, ref, from name.Reference, count func(int)) error {
	login, err := dockerconfig.Read(ctx, dockerconfig.OwnFile(), ref.Context().Name())
	if err != nil {
		return fmt.Errorf("credentials for %s: %w", ref.Context().RegistryStr(), err)
	}
	auth := authn.Anonymous
	if login != (authn.AuthConfig{}) {
		auth = authn.FromConfig(login)
	}
	base := m.transport
	if base == nil {
		base = http.DefaultTransport
	}
	desc, err := remote.Get(from, remote.WithContext(ctx), remote.WithAuth(auth),
		remote.WithTransport(&countingTransport{base: entryLimit{base}, count: count}))
	if err != nil {
		return registryError(m.Ref, err)
	}
	dir := m.Target + partSuffix
	if err := m.writeLayout(ref, desc, dir); err != nil {
		return registryError(m.Ref, err)
	}
	return m.moveToTarget(dir)
}

// pullFromNode pulls the image through the node's mirror. It returns ErrUnavailable if no node
// runs, or if the node stops or hangs during the pull. A hang also matches errNodeHangs.
func (m *Image) pullFromNode(ctx context.Context, ref name.Reference) error {
	if _, err := url.Parse("http://" + m.Mirror); err != nil {
		return &Error{Code: 2, Err: errors.New("--mirror-addr is not HOST:PORT")}
	}
	dog := &watchdog{ping: PingMirror(m.Mirror)}
	ctx, stop := dog.guard(ctx)
	defer stop()
	if dog.ping(ctx) != nil {
		return errors.Join(ErrUnavailable, context.Cause(ctx))
	}
	from, err := cli.ThroughMirror(m.Mirror, ref)
	if err != nil {
		return err
	}
	err = m.pull(ctx, ref, from, func(n int) {
		dog.received.Store(true)
		m.Progress.Add(n)
	})
	if err != nil && (errors.Is(err, io.ErrUnexpectedEOF) || dog.ping(ctx) != nil) {
		return errors.Join(ErrUnavailable, context.Cause(ctx))
	}
	return err
}

// writeLayout writes the image for the platform, or the images for all platforms, to an OCI
// layout.
func (m *Image) writeLayout(ref name.Reference, desc *remote.Descriptor, dir string) error {
	if err := os.RemoveAll(filepath.Join(dir, "index.json")); err != nil {
		return err
	}
	to, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	named := layout.WithAnnotations(map[string]string{refName: ref.Identifier()})
	if desc.MediaType.IsIndex() && m.Platform == "all" {
		index, err := desc.ImageIndex()
		if err != nil {
			return err
		}
		m.Progress.Start("the registry", 0, -1)
		return to.AppendIndex(splitIndex{index, desc}, named)
	}
	img, err := m.selectImage(desc)
	if err != nil {
		return err
	}
	manifest, err := img.Manifest()
	if err != nil {
		return err
	}
	size := manifest.Config.Size
	for _, l := range manifest.Layers {
		size += l.Size
	}
	m.Progress.Start("the registry", 0, size)
	return to.AppendImage(splitImage{img, desc}, named)
}

// moveToTarget moves the layout to the target, or writes an archive of it there.
func (m *Image) moveToTarget(dir string) error {
	if !strings.HasSuffix(m.Target, ".tar") {
		_ = os.Remove(m.Target) // it is an empty directory, see checkTarget
		return os.Rename(dir, m.Target)
	}
	temp := m.Target + ".meshd-tar"
	if err := archive(dir, temp); err != nil {
		_ = os.Remove(temp)
		return err
	}
	if err := os.Rename(temp, m.Target); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// checkTarget returns an error unless the target is an archive, or a directory that is empty or
// does not exist.
func checkTarget(target string) error {
	if strings.HasSuffix(target, ".tar") {
		return nil
	}
	list, err := os.ReadDir(target)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && len(list) == 0:
		return nil
	case err != nil:
		return &Error{Code: ExitDisk, Err: fmt.Errorf("%w (for an archive, use a name that ends in .tar)", err)}
	}
	return &Error{Code: ExitDisk, Err: fmt.Errorf("%s is not empty", target)}
}

// archive writes a layout as a tar file (OCI archive). It omits times, owners and directories, so the
// same layout gives the same bytes.
func archive(dir, to string) (err error) {
	f, err := os.Create(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	w := tar.NewWriter(f)
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return addFile(w, dir, name)
	})
	return errors.Join(err, w.Close(), f.Sync())
}

// addFile adds the file dir/name to a tar file.
func addFile(w *tar.Writer, dir, name string) error {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := w.WriteHeader(&tar.Header{Name: name, Size: info.Size(), Mode: 0o644}); err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return err
}

// registryError converts an error of a registry, or of the mirror, to an *Error.
func registryError(ref string, err error) error {
	var known *Error
	var refused *transport.Error
	if errors.As(err, &known) || !errors.As(err, &refused) {
		return err
	}
	e := &Error{Code: 1, Err: fmt.Errorf("%s: %w", ref, err)}
	switch refused.StatusCode {
	case http.StatusNotFound:
		e.Code = ExitNotFound
	case http.StatusUnauthorized, http.StatusForbidden:
		e.Code = ExitDenied
	}
	return e
}

// countingTransport reports how many bytes of blobs arrive.
type countingTransport struct {
	base  http.RoundTripper
	count func(int)
	mu    sync.Mutex // layers are fetched in parallel
}

// RoundTrip implements http.RoundTripper.
func (c *countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := c.base.RoundTrip(r)
	if err == nil && strings.Contains(r.URL.Path, "/blobs/") && resp.StatusCode == http.StatusOK {
		resp.Body = &countingBody{resp.Body, c}
	}
	return resp, err
}

type countingBody struct {
	io.ReadCloser
	c *countingTransport
}

func (b *countingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.c.mu.Lock()
	defer b.c.mu.Unlock()
	b.c.count(n)
	return n, err
}

package get

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// object is a JSON object, such as a manifest or a descriptor.
type object = map[string]any

// testRegistry is a registry that images are pushed to as raw manifests.
type testRegistry struct {
	*origintest.Registry
	t *testing.T
}

func startRegistry(t *testing.T) testRegistry { return testRegistry{origintest.Start(t), t} }

// foreignHost has the layers that are not in the registry.
const foreignHost = "layers.example"

// foreignServer answers for foreignHost, without a connection, and passes on all other requests.
type foreignServer struct{}

func (foreignServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != foreignHost {
		return http.DefaultTransport.RoundTrip(r)
	}
	rec := httptest.NewRecorder()
	_, _ = rec.WriteString("foreign")
	return rec.Result(), nil
}

// blob pushes a blob and returns its descriptor.
func (r testRegistry) blob(mediaType types.MediaType, content string) object {
	return object{"mediaType": mediaType, "digest": r.PushBlob([]byte(content)), "size": len(content)}
}

// manifest pushes a manifest or an index as app:TAG, and returns its descriptor.
func (r testRegistry) manifest(mediaType types.MediaType, tag string, m object) object {
	m["schemaVersion"], m["mediaType"] = 2, mediaType
	data, err := json.Marshal(m)
	if err != nil {
		r.t.Fatal(err)
	}
	return object{"mediaType": mediaType, "digest": r.PushManifest("app", tag, string(mediaType), data), "size": len(data)}
}

// image pushes an image for linux/ARCH, whose only layer contains the name of the architecture.
func (r testRegistry) image(arch string) object {
	config := r.blob(types.OCIConfigJSON, fmt.Sprintf(`{"os":"linux","architecture":%q,"rootfs":{"type":"layers","diff_ids":[]}}`, arch))
	return r.manifest(types.OCIManifestSchema1, arch, object{"config": config, "layers": []object{r.blob(types.OCIUncompressedLayer, arch)}})
}

func (r testRegistry) index(tag string, entries ...object) object {
	return r.manifest(types.OCIImageIndex, tag, object{"manifests": entries})
}

// of adds a platform to the descriptor of an image.
func of(platform string, d object) object {
	parts := strings.Split(platform+"//", "/")
	d["platform"] = object{"os": parts[0], "architecture": parts[1], "variant": parts[2]}
	return d
}

// pull downloads app:TAG to a new layout. It returns a function that says whether the layout has a blob
// with the given content.
func (r testRegistry) pull(tag, platform string) (has func(content string) bool, err error) {
	dir := filepath.Join(r.t.TempDir(), "image")
	m := Image{Ref: strings.TrimPrefix(r.URL, "http://") + "/app:" + tag, Platform: platform, Target: dir, Progress: NewProgress(io.Discard, false, tag), transport: foreignServer{}}
	err = m.Run(r.t.Context())
	return func(content string) bool {
		got, err := os.ReadFile(filepath.Join(dir, "blobs", "sha256", digest.FromString(content).Encoded()))
		return err == nil && string(got) == content
	}, err
}

// Indexes name their images in many ways. The image for the platform is found as containerd finds it.
func TestImageOfIndex(t *testing.T) {
	r := startRegistry(t)
	attestation := func() object { return of("unknown/unknown", r.image("attestation")) }
	for _, row := range []struct {
		name, platform string
		entries        []object
		layer          string // that the image has
		err            string
	}{
		{"no platform", "linux/amd64", []object{r.image("amd64")}, "amd64", ""},
		{"no platform, with an attestation", "linux/amd64", []object{attestation(), r.image("amd64")}, "amd64", ""},
		{"several without a platform", "linux/arm64", []object{r.image("amd64"), r.image("arm64")}, "arm64", ""},
		{"index in an index", "linux/amd64", []object{r.index("inner", of("linux/amd64", r.image("amd64")))}, "amd64", ""},
		{"both with a platform", "linux/amd64", []object{of("linux/amd64", r.index("inner", of("linux/amd64", r.image("amd64"))))}, "amd64", ""},
		{"arm64 for arm64/v8", "linux/arm64/v8", []object{of("linux/amd64", r.image("amd64")), of("linux/arm64", r.image("arm64"))}, "arm64", ""},
		{"arm/v6 for arm/v7", "linux/arm/v7", []object{of("linux/arm/v5", r.image("v5")), of("linux/arm/v6", r.image("v6"))}, "v6", ""},
		{"another platform", "linux/s390x", []object{of("linux/arm64/v8", r.image("arm64")), r.image("amd64"), attestation()}, "", "no image for linux/s390x: available are linux/amd64, linux/arm64/v8"},
		{"cache of a build", "linux/amd64", []object{r.blob(types.OCILayer, "x")}, "", "is an index without images"},
	} {
		t.Run(row.name, func(t *testing.T) {
			r.t = t
			r.index("odd", row.entries...)
			has, err := r.pull("odd", row.platform)
			if row.err != "" {
				var e *Error
				if !errors.As(err, &e) || e.Code != ExitNotFound || !strings.Contains(err.Error(), row.err) {
					t.Errorf("%v, want %q", err, row.err)
				}
				return
			}
			if err != nil || !has(row.layer) {
				t.Errorf("has layer %s: %v, %v", row.layer, has(row.layer), err)
			}
		})
	}
}

func TestSchema1IsRefused(t *testing.T) {
	r := startRegistry(t)
	r.manifest(types.DockerManifestSchema1Signed, "old", object{"fsLayers": []object{}})
	if _, err := r.pull("old", ""); err == nil || !strings.Contains(err.Error(), "push it again") {
		t.Errorf("%v", err)
	}
}

// A registry cannot make this host ask addresses of its own network: a foreign layer with such a URL
// is refused.
func TestForeignLayerAtPrivateAddress(t *testing.T) {
	r := startRegistry(t)
	layer := object{"mediaType": types.DockerForeignLayer, "digest": digest.FromString("foreign"), "size": 7, "urls": []string{"http://127.0.0.1:1/layer"}}
	r.manifest(types.OCIManifestSchema1, "odd", object{"config": r.blob(types.OCIConfigJSON, "{}"), "layers": []object{layer}})
	if _, err := r.pull("odd", ""); err == nil || !strings.Contains(err.Error(), "private or link-local address") {
		t.Errorf("%v", err)
	}
}

// Images have layers of all kinds. Each layer is written as it is.
func TestImageWithOddLayers(t *testing.T) {
	r := startRegistry(t)
	foreign := object{"mediaType": types.DockerForeignLayer, "digest": digest.FromString("foreign"), "size": 7, "urls": []string{"http://" + foreignHost + "/layer"}}
	many := make([]object, 150)
	for i := range many {
		many[i] = r.blob(types.OCILayer, fmt.Sprint("layer ", i))
	}
	empty := r.blob("application/vnd.oci.empty.v1+json", "{}")
	for _, row := range []struct {
		name     string
		manifest object
		blobs    []string
	}{
		{"zstd", object{"layers": []object{r.blob(types.OCILayerZStd, "zstd")}}, []string{"zstd"}},
		{"foreign layer", object{"layers": []object{foreign, r.blob(types.DockerLayer, "own")}}, []string{"foreign", "own"}},
		{"one layer twice", object{"layers": []object{many[0], many[0]}}, []string{"layer 0"}},
		{"many layers", object{"layers": many}, []string{"layer 0", "layer 149"}},
		{"no layers", object{"layers": []object{}}, nil},
		{"artifact", object{"artifactType": "application/x.test", "config": empty, "layers": []object{r.blob("text/plain", "any file")}}, []string{"any file", "{}"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			r.t = t
			if row.manifest["config"] == nil {
				row.manifest["config"] = r.blob(types.OCIConfigJSON, `{"os":"linux","architecture":"amd64"}`)
			}
			r.manifest(types.OCIManifestSchema1, "odd", row.manifest)
			has, err := r.pull("odd", "linux/amd64")
			if err != nil {
				t.Fatal(err)
			}
			for _, b := range row.blobs {
				if !has(b) {
					t.Errorf("%q is missing", b)
				}
			}
		})
	}
}

func TestImageComesFromRegistryIfNodeDies(t *testing.T) {
	r := startRegistry(t)
	r.image("amd64")
	node := httptest.NewUnstartedServer(nil)
	node.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != "/v2/" {
			_ = node.Listener.Close()
			w.Header().Set("Content-Length", "100") // the body is cut off
		}
	})
	node.Start()
	defer node.Close()
	// A name without a port, which the mirror needs, leads to the registry.
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, network, addr string) (net.Conn, error) {
		if addr != node.Listener.Addr().String() {
			addr = strings.TrimPrefix(r.URL, "http://")
		}
		return net.Dial(network, addr)
	}}
	m := Image{
		Ref: "127.0.0.1/app:amd64", transport: transport, Platform: "linux/amd64", Mirror: node.Listener.Addr().String(),
		Target: filepath.Join(t.TempDir(), "image"), Progress: &silent{out: io.Discard},
	}
	if err := m.Run(t.Context()); err != nil {
		t.Error(err)
	}
}

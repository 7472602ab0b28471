//go:build !lean

package unpack

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	introspection "github.com/containerd/containerd/api/services/introspection/v1"
	"google.golang.org/grpc"
)

type fakePlugins struct {
	introspection.UnimplementedIntrospectionServer
}

func (fakePlugins) Plugins(context.Context, *introspection.PluginsRequest) (*introspection.PluginsResponse, error) {
	return &introspection.PluginsResponse{Plugins: []*introspection.Plugin{
		{Type: "io.containerd.snapshotter.v1", Exports: map[string]string{"root": "/unused"}},
		{Type: "io.containerd.content.v1", Exports: map[string]string{"root": "/told"}},
	}}, nil
}

func TestDiskOfDockerImagesIsFound(t *testing.T) {
	l, socket := listen(t)
	server := grpc.NewServer()
	introspection.RegisterIntrospectionServer(server, fakePlugins{})
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	const containerd = `["driver-type","io.containerd.snapshotter.v1"]`
	dir := t.TempDir()
	for name, row := range map[string]struct{ status, address, config, want string }{
		"classic store":            {`["Backing Filesystem","extfs"]`, socket, "", "/docker"},
		"containerd tells":         {containerd, socket, `root = "/set"`, "/told"},
		"containerd out of reach":  {containerd, dir + "/none", "root = '/set'\n[plugins.x]\nroot = '/x'", "/set"},
		"dockerd's own containerd": {containerd, dir + "/docker/containerd/containerd.sock", `root = "/set"`, "/docker"},
		"nothing tells":            {containerd, "", "", containerdRoot},
	} {
		var info dockerInfo
		text := fmt.Appendf(nil, `{"DockerRootDir":"/docker","DriverStatus":[%s],"Containerd":{"Address":%q}}`, row.status, row.address)
		if err := json.Unmarshal(text, &info); err != nil {
			t.Fatal(err)
		}
		config := filepath.Join(dir, "config.toml")
		if err := os.WriteFile(config, []byte(row.config), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := info.directory(t.Context(), config); got != row.want {
			t.Errorf("%s: %s, want %s", name, got, row.want)
		}
	}
}

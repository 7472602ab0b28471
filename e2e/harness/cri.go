package harness

import (
	"fmt"
	"strings"
	"testing"
)

// StartCRI starts a containerd with the CRI plugin, through which a kubelet pulls images. It pulls
// from all registries through the mirror only.
func (g Generation) StartCRI(t testing.TB, mirror string) *Containerd {
	t.Helper()
	return g.StartContainerdWith(t, func(string) string { return CRIConfig(HostsDir(t, mirror)) })
}

// CRIConfig returns a config.toml with the CRI plugin, which reads hosts.toml files in hosts.
func CRIConfig(hosts string) string {
	return fmt.Sprintf(`version = 2
[plugins."io.containerd.grpc.v1.cri"]
  stream_server_port = "0"
  [plugins."io.containerd.grpc.v1.cri".containerd]
    snapshotter = "native"
  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = %q
`, hosts)
}

// Unpacked returns nil if Kubernetes can start containers from an image, named as in a pod, without
// pulling or unpacking anything.
func (c *Containerd) Unpacked(image string) error {
	out, err := c.Run("-n", "k8s.io", "images", "check", "--snapshotter", "native", "name=="+image)
	if err == nil && (!strings.Contains(out, image+" ") || !strings.HasSuffix(strings.TrimSpace(out), "true")) {
		err = fmt.Errorf("containerd has %q", out)
	}
	return err
}

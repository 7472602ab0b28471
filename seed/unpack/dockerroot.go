package unpack

import (
	"cmp"
	"context"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// The defaults of containerd.
const (
	containerdConfig = "/etc/containerd/config.toml"
	containerdRoot   = "/var/lib/containerd"
)

// dockerInfo is what dockerd says about where its images are.
type dockerInfo struct {
	DockerRootDir string
	DriverStatus  [][2]string
	Containerd    struct{ Address string } // older versions do not tell
}

func (d *dockerClient) directory(ctx context.Context) (string, error) {
	var info dockerInfo
	if err := d.call(ctx, http.MethodGet, "/info", &info); err != nil {
		return "", err
	}
	return info.directory(ctx, containerdConfig), nil
}

// directory returns a directory on the disk that has the images. With containerd's image store that is
// containerd's, which dockerd does not tell. Usually only root may ask containerd; others have to go by
// its configuration file.
func (i dockerInfo) directory(ctx context.Context, config string) string {
	if !slices.Contains(i.DriverStatus, [2]string{"driver-type", "io.containerd.snapshotter.v1"}) {
		return i.DockerRootDir
	}
	if dir := contentDirectory(ctx, i.Containerd.Address); dir != "" {
		return dir
	}
	if strings.HasSuffix(i.Containerd.Address, "/docker/containerd/containerd.sock") {
		return i.DockerRootDir // dockerd has started a containerd of its own
	}
	var file struct{ Root string }
	text, _ := os.ReadFile(config)
	_ = toml.Unmarshal(text, &file)
	return cmp.Or(file.Root, containerdRoot)
}

package daemons

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
)

// DockerImages returns the names of docker's images.
func DockerImages(ctx context.Context) []string {
	return strings.Fields(Output(ctx, "docker", "images", "--format", "{{.Repository}}"))
}

// ContainerdImages returns the names of the images that Kubernetes, nerdctl and ctr have pulled.
func ContainerdImages(ctx context.Context) (names []string) {
	for _, namespace := range []string{"k8s.io", "default"} {
		names = append(names, strings.Fields(Output(ctx, "ctr", "--namespace", namespace, "images", "list", "--quiet"))...)
	}
	return names
}

// StoredImages returns the names of the images in a storage directory of podman and CRI-O.
func StoredImages(dir string) (names []string) {
	lists, _ := filepath.Glob(filepath.Join(dir, "*-images", "images.json"))
	for _, list := range lists {
		var images []struct{ Names []string }
		data, _ := os.ReadFile(list)
		_ = json.Unmarshal(data, &images) // a list that cannot be read names none
		for _, image := range images {
			names = append(names, image.Names...)
		}
	}
	return names
}

package helm

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestContainerdRootLetsPodsOnNodesReadItsImages(t *testing.T) {
	for file, set := range map[string]bool{"examples/company.yaml": true, "examples/defaults.yaml": false} {
		for _, o := range objects(t, render(t, file, "v1.35.0")) {
			for _, pod := range podsOf(o) {
				c, want := meshdIn(t, pod.Spec), set && pod.Spec.HostNetwork
				if slices.Contains(c.Args, "--containerd-content=/containerd/io.containerd.content.v1.content") != want {
					t.Errorf("%s, %T: arguments %v", file, o, c.Args)
				}
				for _, dir := range []string{"/containerd/io.containerd.content.v1.content", "/containerd/io.containerd.metadata.v1.bolt"} {
					mounted := slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
						mount := corev1.VolumeMount{Name: v.Name, MountPath: dir, ReadOnly: true}
						return v.HostPath != nil && v.HostPath.Path == "/var/lib"+dir &&
							slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.String() == mount.String() })
					})
					if mounted != want {
						t.Errorf("%s, %T: %s is mounted: %v", file, o, dir, mounted)
					}
				}
			}
		}
	}
}

package helm

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// valuesFile returns a file with these values, which are in YAML's block style, and with an image.
func valuesFile(t *testing.T, values string) string {
	t.Helper()
	return writeValues(t, "image: {repository: registry.example/infra/meshd}\n"+values)
}

func writeValues(t *testing.T, values string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(values), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func envOf(c corev1.Container, name string) string {
	for _, e := range c.Env {
		if e.Name == name {
			return e.Value
		}
	}
	return ""
}

// readableAt returns the path on the node that a container can read, but not write, at path.
func readableAt(pod corev1.PodSpec, c corev1.Container, path string) string {
	for _, v := range pod.Volumes {
		if v.HostPath != nil && slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
			return m.Name == v.Name && m.MountPath == path && m.ReadOnly
		}) {
			return v.HostPath.Path
		}
	}
	return ""
}

func TestPodsGetTheNameServersAndMirrorsOfTheirNode(t *testing.T) {
	const resolvConf, certs = "/etc/resolv.conf", "/etc/containerd/certs.d"
	for name, row := range map[string]struct{ values, without, resolvConf, certs string }{
		"defaults":       {"", "", resolvConf, certs},
		"an older chart": {"", "hostResolvConf", resolvConf, certs},
		"other places":   {"hostResolvConf: /run/resolv.conf\ncontainerd: {certsDir: /etc/hosts.d}", "", "/run/resolv.conf", "/etc/hosts.d"},
		"neither":        {"hostResolvConf: ''\ncontainerd: {enabled: false}", "", "", ""},
	} {
		for _, o := range objects(t, render(t, valuesFile(t, row.values), "v1.35.0", row.without)) {
			for _, pod := range podsOf(o) {
				c := meshdIn(t, pod.Spec)
				if got := readableAt(pod.Spec, c, envOf(c, "MESHD_HOST_RESOLV_CONF")); got != row.resolvConf {
					t.Errorf("%s: name servers from %q", name, got)
				}
				if got := readableAt(pod.Spec, c, row.certs); got != row.certs {
					t.Errorf("%s: mirrors from %q", name, got)
				}
				for _, c := range pod.Spec.Containers {
					if got := envOf(c, "MESHD_MIRRORS_FROM"); got != row.certs {
						t.Errorf("%s: %s looks for mirrors in %q", name, c.Name, got)
					}
				}
			}
		}
	}
}

func TestContainerdGetsThePrivilegedPortUnlessTheOperatorHasChosenOne(t *testing.T) {
	for values, want := range map[string]string{"": "16", "ports:\n  mirror: 700": "700"} {
		if !strings.Contains(string(render(t, valuesFile(t, values), "v1.35.0")), "- --mirror-addr=127.0.0.1:"+want+"\n") {
			t.Errorf("with %q, containerd does not get port %s", values, want)
		}
	}
}

func TestKeepInZoneReachesTheConfiguration(t *testing.T) {
	for file, want := range map[string]bool{"examples/cloud.yaml": true, "examples/defaults.yaml": false} {
		if strings.Contains(string(render(t, file, "v1.35.0")), "keep-in-zone: true") != want {
			t.Errorf("%s has keep-in-zone: %v", file, !want)
		}
	}
}

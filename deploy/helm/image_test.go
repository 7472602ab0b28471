package helm

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestChartHasNoDefaultImage(t *testing.T) {
	for name, values := range map[string]string{
		"no values":                     "{}",
		"only a tag":                    "image: {tag: v1.2.0}",
		"a deleted value":               "image: {repository: null}",
		"the default of an older chart": "image: {repository: ghcr.io/meshd-project/meshd}",
	} {
		t.Run(name, func(t *testing.T) {
			_, err := tryRender(t, writeValues(t, values), "v1.35.0")
			if err == nil || !strings.Contains(err.Error(), "set image.repository") {
				t.Errorf("got %v, want an error that names the value", err)
			}
		})
	}
}

// The plain manifests name no image until the manual's command has put the user's in all places.
func TestPlainManifestsHaveNoDefaultImage(t *testing.T) {
	sed := regexp.MustCompile(`sed 's\|(.*)\|(.*)\|' deploy/kubernetes.yaml`).FindStringSubmatch(readFile(t, "../../docs/kubernetes.md"))
	if sed == nil {
		t.Fatal("the manual has no command that sets the image")
	}
	_, plain, _ := strings.Cut(readFile(t, manifests), "---\n") // without the comment at the top
	for want, text := range map[string]string{
		"":                                    plain,
		"registry.example/infra/meshd:v1.2.0": strings.ReplaceAll(plain, sed[1], sed[2]),
	} {
		var images []string
		for _, o := range objects(t, []byte(text)) {
			for _, pod := range podsOf(o) {
				for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
					images = append(images, c.Image)
				}
			}
		}
		if got := slices.Compact(images); !slices.Equal(got, []string{want}) {
			t.Errorf("images %q, want only %q", got, want)
		}
	}
}

// Compose stops with the text after ":?" if the variable is unset or empty.
func TestComposeHasNoDefaultImage(t *testing.T) {
	services, _ := readValues(t, "../compose.yaml")["services"].(map[string]any)
	meshd, _ := services["meshd"].(map[string]any)
	if image, _ := meshd["image"].(string); !regexp.MustCompile(`^\$\{MESHD_IMAGE:\?[^}]+\}$`).MatchString(image) {
		t.Errorf("the image is %q, want a required variable", image)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

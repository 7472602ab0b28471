package setup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// An image that has to be signed is accepted after setup too. If its signatures are on a server of their
// own, it gets no mirror. If they are in the registry, they are read through the mirror.
func TestSignedImages(t *testing.T) {
	const own = `{"default":[{"type":"insecureAcceptAnything"}],"transports":{"docker":{"quay.io/signed":[{"type":"signedBy"}],"ghcr.io/team/app:v1":[{"type":"sigstoreSigned"}]}}}`
	for name, c := range map[string]struct {
		policy        string
		without, with []string // mirrors
	}{
		"no policy":        {"", nil, []string{"quay.io", "ghcr.io"}},
		"part of one":      {own, []string{"quay.io/signed"}, []string{"quay.io", "ghcr.io"}},
		"all but one part": {`{"default":[{"type":"signedBy"}],"transports":{"docker":{"quay.io/open":[{"type":"insecureAcceptAnything"}]}}}`, []string{"quay.io", "ghcr.io"}, []string{"quay.io/open"}},
		"domain":           {`{"default":[{"type":"reject"}],"transports":{"docker":{"*.io":[{"type":"signedBy"}],"quay.io":[{"type":"insecureAcceptAnything"}]}}}`, []string{"ghcr.io"}, []string{"quay.io"}},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			if c.policy != "" {
				tree{"etc/containers/policy.json": c.policy}.write(t, root)
			}
			said, err := setUp(t, root, "podman", "--registry", "quay.io,ghcr.io")
			if err != nil {
				t.Fatal(err)
			}
			data, err := os.ReadFile(filepath.Join(root, registriesDir, registriesOwn))
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range append(c.without, c.with...) {
				entry := "[[registry]]\nlocation = \"" + r + "\"\n"
				_, rest, found := strings.Cut(string(data), entry)
				mirrored := strings.HasPrefix(rest, "[[registry.mirror]]\nlocation = \"127.0.0.1:16/"+r+"\"\n")
				noted := strings.Contains(said, "signed images of "+r+".")
				want := !slices.Contains(c.without, r)
				if !found || mirrored != want || noted == want {
					t.Errorf("%s: found %v, mirrored %v, noted %v\n%s\n%s", r, found, mirrored, noted, said, data)
				}
			}
			if _, err := setUp(t, root, "podman", "--undo"); err != nil {
				t.Fatal(err)
			}
			want := tree{}
			if c.policy != "" {
				want["etc/containers/policy.json"] = c.policy
			}
			want.check(t, "after undo", root)
		})
	}
}

func TestSignaturesInTheRegistry(t *testing.T) {
	root := t.TempDir()
	files := tree{"etc/containers/registries.d/team.yaml": "docker:\n  quay.io:\n    use-sigstore-attachments: true\n" +
		"  quay.io/old:\n    use-sigstore-attachments: false\n  lab.example:5000/team:\n    use-sigstore-attachments: true\n  other.example:\n    lookaside: https://other.example/sigs\n"}
	files.write(t, root)
	if _, err := setUp(t, root, "crio", "--registry", "quay.io,ghcr.io,lab.example:5000,other.example"); err != nil {
		t.Fatal(err)
	}
	data, _ := os.ReadFile(filepath.Join(root, signaturesOwn))
	want := `# begin: meshd setup
docker:
  "127.0.0.1:16/quay.io":
    use-sigstore-attachments: true
  "127.0.0.1:16/quay.io/old":
    use-sigstore-attachments: false
  "127.0.0.1:16/lab.example.port-5000/team":
    use-sigstore-attachments: true
# end: meshd setup
`
	if string(data) != want {
		t.Errorf("%s", data)
	}
	if _, err := setUp(t, root, "crio", "--undo"); err != nil {
		t.Fatal(err)
	}
	files.check(t, "after undo", root)
}

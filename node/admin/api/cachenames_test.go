package api

import "testing"

func TestWithoutDigest(t *testing.T) {
	const digest = "@sha256:9eca352ef4ed"
	for image, want := range map[string]string{
		"lab.test/app:1":                    "lab.test/app:1",
		"lab.test/app:1" + digest:           "lab.test/app:1",
		"lab.test/app" + digest:             "lab.test/app" + digest,
		"lab.test:5000/app" + digest:        "lab.test:5000/app" + digest,
		"lab.test:5000/team/app:2" + digest: "lab.test:5000/team/app:2",
	} {
		if got := withoutDigest(image); got != want {
			t.Errorf("%s: got %s, want %s", image, got, want)
		}
	}
}

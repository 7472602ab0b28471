package platform

import (
	"fmt"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// The right column is what containerd 1.7 and 2.0 pull.
func TestChoose(t *testing.T) {
	for _, row := range []struct{ platform, index, want string }{
		{"linux/amd64", "linux/arm64 linux/amd64 unknown/unknown", "linux/amd64"},
		{"linux/amd64", "linux/386", "linux/386"},
		{"linux/amd64", "linux/386 linux/amd64", "linux/amd64"},
		{"linux/amd64", "linux/x86_64", "linux/x86_64"},
		{"linux/arm64", "linux/arm64/v8", "linux/arm64/v8"},
		{"linux/arm64/v8", "linux/arm64", "linux/arm64"},
		{"linux/arm64", "linux/arm/v6 linux/arm/v7", "linux/arm/v7"},
		{"linux/arm/v7", "linux/arm/v5 linux/arm/v6 linux/arm64", "linux/arm/v6"},
		{"linux/arm/v7", "linux/arm/v6 linux/arm", "linux/arm"},
		{"linux/arm", "linux/arm/v6 linux/arm/v7", "linux/arm/v7"},
		{"linux/arm/v6", "linux/arm/v7", ""},
		{"linux/s390x", "linux/amd64 -", "-"},
		{"linux/amd64", "- linux/amd64", "linux/amd64 -"},
		{"windows/amd64", "windows/amd64:10.0.17763 windows/amd64:10.0.20348", "windows/amd64:10.0.17763 windows/amd64:10.0.20348"},
		{"windows/amd64:10.0.20348", "windows/amd64:10.0.17763 windows/amd64:10.0.20348", "windows/amd64:10.0.20348"},
	} {
		t.Run(fmt.Sprintf("%s of %s", row.platform, row.index), func(t *testing.T) {
			p, err := Parse(row.platform)
			if err != nil {
				t.Fatal(err)
			}
			names := strings.Fields(row.index)
			index := make([]v1.Descriptor, len(names))
			for i, name := range names {
				if name == "-" {
					continue
				}
				if index[i].Platform, err = v1.ParsePlatform(name); err != nil {
					t.Fatal(err)
				}
			}
			var got []string
			for _, i := range p.Choose(index) {
				got = append(got, names[i])
			}
			if s := strings.Join(got, " "); s != row.want {
				t.Errorf("chose %q, want %q", s, row.want)
			}
		})
	}
}

func TestParse(t *testing.T) {
	for _, s := range []string{"", "amd64", "linux/", "linux/amd64/v1/x", strings.Repeat("x", 200) + "/y"} {
		if p, err := Parse(s); err == nil {
			t.Errorf("%q is taken as %s", s, p)
		}
	}
}

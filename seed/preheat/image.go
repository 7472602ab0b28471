package preheat

import (
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/oci/platform"
)

// checkRef checks the syntax, and that the registry has its canonical name, as in the configuration.
func checkRef(r oci.Ref) error {
	ok := wire.ValidOrigin(wire.OriginOf(r)) && (r.Model || r.Repository == strings.ToLower(r.Repository))
	if !ok || r.Registry != strings.ToLower(r.Registry) || r.Registry == name.DefaultRegistry {
		return fmt.Errorf("%w: repository %.300q", ErrInvalid, r.String())
	}
	return nil
}

// Image names an image or a model.
type Image = oci.Image

// maxImage is the maximum length of an image reference in bytes.
const maxImage = 1024

// ParseImage reads an image reference as docker does: [HOST[:PORT]/]NAME[:TAG][@DIGEST]. The
// default host is defaultRegistry, the default tag latest. It also reads the names of models
// (parseModel). Errors wrap ErrInvalid.
func ParseImage(s, defaultRegistry string) (Image, error) {
	if len(s) > maxImage {
		return Image{}, fmt.Errorf("%w: image of %d bytes", ErrInvalid, len(s))
	}
	if strings.HasPrefix(s, oci.ModelScheme) {
		return parseModel(s)
	}
	tagged, sum, hasDigest := strings.Cut(s, "@")
	opts := []name.Option{name.WithDefaultRegistry(defaultRegistry), name.WithDefaultTag("")}
	repository, tag := tagged, ""
	if i := strings.LastIndexByte(tagged, ':'); i > strings.LastIndexByte(tagged, '/') {
		repository, tag = tagged[:i], tagged[i+1:]
		if _, err := name.NewTag(tagged, opts...); err != nil || tag == "" {
			return Image{}, fmt.Errorf("%w: image %q: want [HOST/]NAME[:TAG][@DIGEST]", ErrInvalid, s)
		}
	}
	repo, err := name.NewRepository(repository, opts...)
	if err != nil {
		return Image{}, fmt.Errorf("%w: image %q: want [HOST/]NAME[:TAG][@DIGEST]", ErrInvalid, s)
	}
	i := Image{Ref: oci.Ref{Registry: strings.ToLower(repo.RegistryStr()), Repository: repo.RepositoryStr()}, Tag: tag}
	if i.Registry == name.DefaultRegistry || i.Registry == oci.DockerHub {
		i.Registry = oci.DockerHub
		if !strings.Contains(i.Repository, "/") {
			i.Repository = "library/" + i.Repository
		}
	}
	if err := checkRef(i.Ref); err != nil {
		return Image{}, err
	}
	if hasDigest {
		if i.Digest, err = digest.Parse(sum); err != nil {
			return Image{}, fmt.Errorf("%w: image %q: digest: %w", ErrInvalid, s, err)
		}
	} else if tag == "" {
		i.Tag = "latest"
	}
	return i, nil
}

// runtimeName returns the name that runtimes know an image by. They drop the tag of a name with a
// digest.
func runtimeName(i Image) string {
	if i.Digest != "" {
		i.Tag = ""
	}
	return i.String()
}

// AllPlatforms selects every platform of an index.
const AllPlatforms = "all"

// HostPlatform returns the platform of this node.
func HostPlatform() string { return "linux/" + runtime.GOARCH }

// maxPlatforms is the maximum number of platforms of one job.
const maxPlatforms = 32

// parsePlatforms parses a list of OS/ARCH[/VARIANT][:OSVERSION]. For "all", which has to be the
// only entry, it returns nil.
func parsePlatforms(list []string) ([]platform.Platform, error) {
	if len(list) > maxPlatforms {
		return nil, fmt.Errorf("%w: %d platforms, at most %d", ErrInvalid, len(list), maxPlatforms)
	}
	if slices.Contains(list, AllPlatforms) {
		if len(list) > 1 {
			return nil, fmt.Errorf("%w: platform all excludes others", ErrInvalid)
		}
		return nil, nil
	}
	var out []platform.Platform
	for _, s := range list {
		p, err := platform.Parse(s)
		if err != nil {
			return nil, fmt.Errorf("%w: %w, or all", ErrInvalid, err)
		}
		out = append(out, p)
	}
	return out, nil
}

// CheckPlatforms validates the platforms for a Request.
func CheckPlatforms(list []string) error {
	_, err := parsePlatforms(list)
	return err
}

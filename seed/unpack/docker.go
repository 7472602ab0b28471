package unpack

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
)

const maxAnswer = 64 << 20 // bytes of a list of images or containers

var errNotFound = errors.New("not found")

// dockerClient speaks the API of dockerd, which podman has too.
type dockerClient struct {
	http   *http.Client
	podman bool
}

// newDocker returns nil unless dockerd, or a program with its API, listens on the socket. It asks
// on conn, and not by an http.Client, which would log what a gRPC server answers.
func newDocker(ctx context.Context, conn net.Conn, socket string) *dockerClient {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := io.WriteString(conn, "GET /_ping HTTP/1.1\r\nHost: docker\r\nConnection: close\r\n\r\n"); err != nil {
		return nil
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxAnswer)), nil)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	if resp.Header.Get("Api-Version") == "" {
		return nil
	}
	return &dockerClient{podman: resp.Header.Get("Libpod-Api-Version") != "", http: &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}}}
}

func (d *dockerClient) close() { d.http.CloseIdleConnections() }

// do sends a request. It returns the runtime's own message for every status but a success.
func (d *dockerClient) do(ctx context.Context, method, path string, l login) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, nil)
	if err != nil {
		return nil, err
	}
	if l != (login{}) {
		text, _ := json.Marshal(map[string]string{"username": l.user, "password": l.password, "registrytoken": l.token})
		req.Header.Set("X-Registry-Auth", base64.URLEncoding.EncodeToString(text))
	}
	resp, err := d.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if resp.StatusCode < http.StatusMultipleChoices {
		return resp, nil
	}
	defer resp.Body.Close()
	var refused struct{ Message string }
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&refused)
	message := cmp.Or(strings.TrimSpace(refused.Message), resp.Status)
	if resp.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("%w: %s", errNotFound, message)
	}
	return nil, errors.New(message)
}

// call sends a request, and reads the answer into v unless that is nil.
func (d *dockerClient) call(ctx context.Context, method, path string, v any) error {
	resp, err := d.do(ctx, method, path, login{})
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if v == nil {
		return nil
	}
	return json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(v)
}

// dockerImage is an image in the answers of dockerd.
type dockerImage struct {
	ID          string
	RepoTags    []string
	RepoDigests []string
	RootFS      struct{ Layers []digest.Digest }
}

func (i dockerImage) stored() stored {
	none := func(name string) bool { return strings.HasPrefix(name, "<none>") }
	return stored{id: i.ID, tags: slices.DeleteFunc(i.RepoTags, none), digests: slices.DeleteFunc(i.RepoDigests, none), diffIDs: i.RootFS.Layers}
}

func (d *dockerClient) inspect(ctx context.Context, name string) (stored, error) {
	var found dockerImage
	err := d.call(ctx, http.MethodGet, "/images/"+name+"/json", &found)
	if errors.Is(err, errNotFound) {
		return stored{}, nil
	}
	return found.stored(), err
}

func (d *dockerClient) list(ctx context.Context) (out []stored, err error) {
	var images []struct {
		dockerImage
		// Only podman has these: the names that the image was given, and all that it ever had.
		Names, History []string
	}
	err = d.call(ctx, http.MethodGet, "/images/json?all=true", &images)
	for _, i := range images {
		s := i.stored()
		s.tags = slices.Compact(slices.Sorted(slices.Values(append(s.tags, i.Names...))))
		if !d.podman {
			s.birth = "dockerd" // its events tell
		} else if n := len(i.History); n > 0 && strings.Contains(i.History[n-1], "@") {
			s.birth = i.History[n-1] // the first name, which is the staged one if meshd has pulled it
		}
		out = append(out, s)
	}
	return out, err
}

func (d *dockerClient) isUsed(ctx context.Context, s stored) (bool, error) {
	type container struct{ ImageID string }
	var containers []container
	err := d.call(ctx, http.MethodGet, "/containers/json?all=true", &containers)
	return slices.Contains(containers, container{s.id}), err
}

// remove removes an image. It removes the names with a digest first, because dockerd refuses to
// remove an image by its ID while it is in several repositories.
func (d *dockerClient) remove(ctx context.Context, s stored) error {
	for _, name := range append(slices.Clone(s.digests), s.id) {
		if err := d.removeName(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// removeName removes a name of an image, and the image if that has no other.
func (d *dockerClient) removeName(ctx context.Context, name string) error {
	if err := d.call(ctx, http.MethodDelete, "/images/"+name+"?noprune=true", nil); !errors.Is(err, errNotFound) {
		return err
	}
	return nil
}

// pin does nothing: these runtimes remove no images by themselves.
func (d *dockerClient) pin(context.Context, []string) error { return nil }

// pull stages an image by pulling it under the name MIRROR/REGISTRY/REPOSITORY. A configured mirror
// is not enough: dockerd uses that for Docker Hub only, and podman sends it no login.
func (d *dockerClient) pull(ctx context.Context, i Image, mirror string) (note string, err error) {
	l := parseLogin(i.Authorization)
	staged := i.stagedName(mirror)
	hadName, hadImage := d.mayHave(ctx, staged), d.mayHave(ctx, i.Config.Digest.String()) || d.mayHave(ctx, i.Digest.String())
	if err := d.stage(ctx, staged, l); err != nil {
		if ctx.Err() != nil || isDiskFull(err) {
			return "", err
		}
		return "the runtime could not pull from its node, so it used its own mirrors or the registry: " + err.Error(), d.create(ctx, i.Name(), l)
	}
	err = d.create(ctx, i.Name(), l)
	if err != nil && i.Tag != "" && !d.podman {
		// dockerd may not reach the registry, and has no rules for signatures. The staged name
		// stays, because only that tells the digest.
		if d.call(ctx, http.MethodPost, "/images/"+staged+"/tag?"+url.Values{"repo": {i.Repository}, "tag": {i.Tag}}.Encode(), nil) == nil {
			return "", nil
		}
	}
	// The staged name stays if it is not meshd's, or may be the last name of somebody else's image.
	if hadName || hadImage && err != nil {
		return "", err
	}
	cleanUp, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()
	if err := d.removeName(cleanUp, staged); err != nil {
		log.Warnw("temporary name of an image not removed", "ref", staged, "err", err)
	}
	return "", err
}

// mayHave returns false only if the runtime says that it has no image with this name or ID.
func (d *dockerClient) mayHave(ctx context.Context, name string) bool {
	s, err := d.inspect(ctx, name)
	return err != nil || s.id != ""
}

// stage pulls an image from the mirror. dockerd speaks plain HTTP to loopback addresses by itself.
// podman has to be told, which only its own API can do.
func (d *dockerClient) stage(ctx context.Context, name string, l login) error {
	if d.podman {
		return d.follow(ctx, "/v4.0.0/libpod/images/pull?"+url.Values{"reference": {name}, "tlsVerify": {"false"}}.Encode(), l)
	}
	return d.create(ctx, name, l)
}

// create pulls an image as `docker pull` does.
func (d *dockerClient) create(ctx context.Context, name string, l login) error {
	err := d.follow(ctx, "/images/create?"+url.Values{"fromImage": {name}}.Encode(), l)
	if d.podman {
		return l.explainToken(err)
	}
	return err
}

// follow begins a pull and reads its progress to the end, which says whether it has worked.
func (d *dockerClient) follow(ctx context.Context, path string, l login) error {
	resp, err := d.do(ctx, http.MethodPost, path, l)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for progress := json.NewDecoder(resp.Body); ; {
		var line struct {
			ErrorDetail *struct{ Message string }
			Error       string // deprecated in dockerd, and the only field in podman's own API
		}
		switch err := progress.Decode(&line); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%w: the pull was cut off: %w", ErrUnavailable, err)
		case line.ErrorDetail != nil:
			return errors.New(cmp.Or(line.ErrorDetail.Message, line.Error, "the pull failed"))
		case line.Error != "":
			return errors.New(line.Error)
		}
	}
}

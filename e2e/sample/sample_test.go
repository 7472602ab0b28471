// Package sample has the short path through the real program that `make test` runs. The registry
// (e2e/distribution) and the client (crane) are built from their Go modules.
package sample

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// A mesh with default settings shares a public and a private image, and serves both in an outage,
// also after a restart. The registry sends each image once.
func TestSampleOfAMesh(t *testing.T) {
	harness.SkipIfShort(t)
	s := newSite(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a public image leaves the registry once", s.sharePublicImage},
		{"a private image is shared only with its readers", s.sharePrivateImage},
		{"pulls go on in an outage", s.pullInOutage},
		{"they also do after a restart", s.pullAfterRestart},
		{"the registry decides again after the outage", s.pullAfterOutage},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

// site is a mesh of two zones, and a registry that wants a token with each request.
type site struct {
	*harness.Mesh
	owner *testing.T // the nodes end with this test

	seed, near, far *harness.Node
	idle            *harness.Node // pulls nothing before the outage
	public, private *harness.Image
}

func newSite(t *testing.T) *site {
	harness.Meshd(t) // may take minutes to build
	harness.Crane(t)
	network := harness.NewNetwork(t)
	tokens := harness.StartTokenServerFor(t, network,
		map[string]string{harness.User: harness.Password},
		map[string][]string{"": {"open/app"}, harness.User: {"team/app"}})
	forPushes := harness.StartBuiltRegistry(t, network)
	registry := forPushes.StartSecond(t, network, tokens.RegistryConfig())

	s := &site{owner: t}
	s.public = forPushes.PushImage(t, "open/app", 1, 12*harness.MiB, 3*harness.MiB, 10<<10)
	s.private = forPushes.PushImage(t, "team/app", 2, 5*harness.MiB, 10<<10)
	s.private.Repo = harness.RegistryHost + "/team/app" // a node passes a login on only to a registry that is named
	s.Mesh = &harness.Mesh{Net: network, Registry: registry, Origin: registry.URL(), Dir: t.TempDir(), Env: harness.IgnoreHost(t)}
	s.Start(t, harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("west"), harness.NodeIn("west"))
	s.seed, s.near, s.far, s.idle = s.Nodes[0], s.Nodes[1], s.Nodes[2], s.Nodes[3]
	return s
}

func (s *site) sharePublicImage(t *testing.T) {
	harness.Concurrently(t, anonymous(t, s.seed, s.public), anonymous(t, s.near, s.public), anonymous(t, s.far, s.public))
	s.CheckCopies(t, s.public.Size, harness.MaxCopies)
}

func (s *site) sharePrivateImage(t *testing.T) {
	harness.Concurrently(t, loggedIn(t, s.near, s.private), loggedIn(t, s.far, s.private))
	s.CheckCopies(t, s.public.Size+s.private.Size, harness.MaxCopies)
	s.checkStrangersGetNothing(t)
}

func (s *site) pullInOutage(t *testing.T) {
	s.Registry.Proxy.SetBehaviour(harness.Behaviour{Status: http.StatusServiceUnavailable})
	harness.Concurrently(t, anonymous(t, s.idle, s.public), loggedIn(t, s.near, s.private))
	s.checkStrangersGetNothing(t)
}

// pullAfterRestart stops all nodes before it starts one, so nothing survives in memory.
func (s *site) pullAfterRestart(t *testing.T) {
	for _, n := range s.Nodes {
		harness.Must(t, n.Terminate(t, time.Minute))
	}
	for _, n := range s.Nodes {
		n.Start(s.owner)
	}
	s.WaitJoined(t)
	harness.Concurrently(t, anonymous(t, s.far, s.public), loggedIn(t, s.near, s.private))
	s.checkStrangersGetNothing(t)
	if fetched := s.BytesIn(t).Network(); fetched != 0 {
		t.Errorf("the nodes have fetched %d bytes again", fetched)
	}
}

func (s *site) pullAfterOutage(t *testing.T) {
	before := s.Registry.Proxy.Counts().BlobBytes
	s.Registry.Proxy.SetBehaviour(harness.Behaviour{})
	harness.Must(t, loggedIn(t, s.idle, s.private)())
	s.checkStrangersGetNothing(t)
	if more := s.Registry.Proxy.Counts().BlobBytes - before; more != 0 {
		t.Errorf("the registry has sent %d bytes of an image that the mesh has", more)
	}
}

// anonymous returns a function that pulls an image with crane, whose only login is for another registry.
func anonymous(t *testing.T, n *harness.Node, img *harness.Image) func() error {
	config := harness.LoginDir(t, "other.test", harness.User, harness.Password)
	return func() error { return harness.CranePull(t, n.Mirror(), img, "DOCKER_CONFIG="+config) }
}

// loggedIn returns a function that pulls an image with crane, as harness.User.
func loggedIn(t *testing.T, n *harness.Node, img *harness.Image) func() error {
	config := harness.LoginDir(t, n.Mirror(), harness.User, harness.Password)
	return func() error { return harness.CranePull(t, n.Mirror(), img, "DOCKER_CONFIG="+config) }
}

// checkStrangersGetNothing asks each node for the tag, the manifest and a layer of the private image:
// without credentials, and with a wrong password.
func (s *site) checkStrangersGetNothing(t *testing.T) {
	t.Helper()
	wrongPassword := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(harness.User+":wrong"))
	paths := []string{
		"/manifests/" + s.private.Tag,
		"/manifests/" + s.private.Digest.String(),
		"/blobs/" + s.private.Manifest.Layers[0].Digest.String(),
	}
	var checks []func() error
	for _, n := range s.Nodes {
		for _, path := range paths {
			path = "/v2/" + s.private.Repo + path
			checks = append(checks, refuses(n, path), refuses(n, path, wrongPassword))
		}
	}
	harness.Concurrently(t, checks...)
}

func refuses(n *harness.Node, path string, headers ...string) func() error {
	return func() error {
		status, _, _, err := harness.RawGet(n.Mirror(), path, headers...)
		if err == nil && status < http.StatusBadRequest {
			return fmt.Errorf("%s responds to %s %v with status %d", n.Name, path, headers, status)
		}
		return err
	}
}

// Command write runs a release of meshd, and prints the archive of its data directories for package
// formats. It takes a little over a minute.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/formats"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// settleTime lets the nodes sync their blobs. Their index lists only blobs that are a minute old.
const settleTime = 65 * time.Second

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: write PROGRAM FORMAT > FORMAT.tar.gz")
	}
	format, err := strconv.Atoi(os.Args[2])
	if err == nil {
		err = run(os.Args[1], format)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// site is a host and a seed that run a release.
type site struct {
	program    string
	format     int
	work, out  string // directories; out becomes the archive
	host, seed *testbed.Node
}

func run(program string, format int) error {
	work, err := os.MkdirTemp("", "meshd-formats-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	registry := origintest.New()
	formats.PushImages(registry)
	server := httptest.NewServer(registry)
	defer server.Close()
	hub, err := hubtest.New()
	if err != nil {
		return err
	}
	defer hub.Close()
	formats.PushModels(hub)

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	s := &site{program: program, format: format, work: work, out: filepath.Join(work, "out")}
	err = s.start(ctx, server.URL, hub.URL)
	if err == nil {
		err = s.fill(ctx)
	}
	if err == nil {
		time.Sleep(settleTime)
	}
	for _, n := range []*testbed.Node{s.host, s.seed} {
		if n.Process != nil {
			n.Stop()
		}
	}
	if err != nil {
		return err
	}
	return pack(os.Stdout, s.out, work)
}

// newNode returns a node at a loopback address of its own.
func (s *site) newNode(name string) *testbed.Node {
	ip := fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(250), rand.IntN(250)) //nolint:gosec // no secret
	return &testbed.Node{
		Zone: "east", Seed: name == "seed", Dir: filepath.Join(s.out, name), HTTP: http.DefaultClient,
		Mirror: ip + ":65001", Admin: ip + ":65002", Control: ip + ":65003", Data: ip + ":65004",
	}
}

func (s *site) start(ctx context.Context, registryURL, hubURL string) error {
	s.host = s.newNode("host")
	s.seed = s.newNode("seed")
	login, token := filepath.Join(s.work, "login"), filepath.Join(s.work, "token")
	err := errors.Join(os.WriteFile(login, []byte(formats.Login), 0o600), os.WriteFile(token, []byte(formats.HubToken), 0o600), s.fillContainerd())
	if err != nil {
		return err
	}
	nodes := []*testbed.Node{s.host, s.seed}
	return testbed.StartMesh(ctx, s.program, s.work, nodes, func(i int) (*testbed.Process, error) {
		args := append(nodes[i].Arguments(s.work), "--min-free", "1MiB", "--registry", formats.OtherRegistry+"="+registryURL)
		own, hub := formats.Registry+"="+registryURL, "huggingface.co="+hubURL
		if nodes[i].Seed {
			args = append(args, "--registry", own, "--registry", hub, "--seed-storage", "file://"+filepath.Join(s.out, "bucket"))
		} else {
			args = append(args, "--registry", own+",credentials="+login, "--registry", hub+",credentials="+token,
				"--containerd-content", filepath.Join(s.out, "containerd"))
		}
		name := filepath.Base(nodes[i].Dir)
		cmd := exec.Command(s.program, args...)
		empty := filepath.Join(s.work, "empty")
		cmd.Env = []string{"MESHD_SETUP_DIR=" + empty, "MESHD_MIRRORS_FROM=" + empty}
		return testbed.Start(name, filepath.Join(s.work, name+".log"), cmd)
	})
}

// fillContainerd writes the layers that containerd has had for a while.
func (s *site) fillContainerd() error {
	dir := filepath.Join(s.out, "containerd", "blobs", "sha256")
	err := os.MkdirAll(dir, 0o700)
	for _, i := range formats.Images {
		if i.Arrival == formats.InContainerd {
			path, written := filepath.Join(dir, digest.FromBytes(i.Layer()).Encoded()), time.Now().Add(-time.Hour)
			err = errors.Join(err, os.WriteFile(path, i.Layer(), 0o600), os.Chtimes(path, written, written))
		}
	}
	return err
}

// fill brings the images and models to the host.
func (s *site) fill(ctx context.Context) (err error) {
	for _, i := range formats.Images {
		if i.Since <= s.format {
			err = errors.Join(err, s.bring(ctx, i, i.Arrival, "--platform", "linux/amd64"))
		}
	}
	for _, m := range formats.Models {
		if m.Since <= s.format {
			err = errors.Join(err, s.bring(ctx, m, m.Arrival))
		}
	}
	return err
}

// content is an image or a model.
type content interface {
	fmt.Stringer
	Pull(ctx context.Context, node string) error
}

func (s *site) bring(ctx context.Context, c content, how formats.Arrival, flags ...string) error {
	switch how {
	case formats.Pinned:
		return s.command(ctx, append(flags, c.String()), "pin", "add")
	case formats.Kept:
		return s.command(ctx, append(flags, c.String()), "preheat", "run", "--keep")
	default:
		return c.Pull(ctx, "http://"+s.host.Mirror)
	}
}

// command runs a command at the host, and waits until it has fetched everything.
func (s *site) command(ctx context.Context, args []string, words ...string) error {
	words = append(words, "--wait", "--admin-addr", s.host.Admin, "--data-dir", s.host.Dir)
	if out, err := exec.CommandContext(ctx, s.program, append(words, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", args, err, out)
	}
	return nil
}

package seeds

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/meshd-project/meshd/e2e/harness"
)

// owner uses one repository in a runtime, as the owner of a host does.
type owner struct {
	t       *testing.T
	kind    string
	runtime containerRuntime
	repo    string
	push    func() *harness.Image // a new version
	first   *harness.Image
	name    string // with the registry, without a tag
}

func (o *owner) byTag() string    { return o.name + ":latest" }
func (o *owner) byDigest() string { return o.name + "@" + o.first.Digest.String() }

// run runs a command of docker and podman, or one of ctr.
func (o *owner) run(docker, ctr string) {
	o.t.Helper()
	if o.kind == "containerd" {
		docker = ctr
	}
	_, err := o.runtime.cli(strings.Fields(docker)...)
	harness.Must(o.t, err)
}

// pull pulls an image; with containerd, as the kubelet does.
func (o *owner) pull(image string) {
	o.t.Helper()
	if command := map[string]string{"docker": "pull ", "podman": "pull --tls-verify=false "}[o.kind]; command != "" {
		o.run(command+image, "")
		return
	}
	conn, err := grpc.NewClient("unix://"+o.runtime.socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(o.t, err)
	defer conn.Close()
	_, err = cri.NewImageServiceClient(conn).PullImage(o.t.Context(), &cri.PullImageRequest{Image: &cri.ImageSpec{Image: image}})
	harness.Must(o.t, err)
}

func (o *owner) create(image string) {
	o.t.Helper()
	o.run("create --network none --name "+o.repo+" "+image+" /none", "containers create --snapshotter native "+image+" "+o.repo+" /none")
}

func (o *owner) removeContainer() { o.run("rm "+o.repo, "containers rm "+o.repo) }

func (o *owner) hasFirst() bool {
	if o.kind == "containerd" {
		return o.runtime.has(o.first.Manifest.Config.Digest.String(), o.first.Digest) == nil
	}
	_, err := o.runtime.cli("image", "inspect", o.first.Manifest.Config.Digest.Hex)
	return err == nil
}

// claimRows say what the owner does before and after meshd unpacks the first version of an image,
// and whether that version stays when meshd unpacks the next.
var claimRows = []struct {
	name          string
	before, after func(*owner)
	stays         bool
	only          []string // runtimes
}{
	{name: "nothing"},
	{name: "pulls-the-same-tag", only: []string{"docker", "podman"}, after: func(o *owner) { o.pull(o.byTag()) }},
	{name: "ran-the-tag", after: func(o *owner) { o.create(o.byTag()); o.removeContainer() }},
	{name: "had-the-tag", stays: true, before: func(o *owner) { o.pull(o.byTag()) }},
	{name: "had-the-digest", stays: true, before: func(o *owner) { o.pull(o.byDigest()) }},
	{name: "pulls-the-digest", stays: true, after: func(o *owner) { o.pull(o.byDigest()) }},
	{name: "pulls-the-digest-with-ctr", stays: true, only: []string{"containerd"}, after: func(o *owner) {
		o.run("", "images pull --plain-http --snapshotter native "+o.byDigest())
	}},
	{name: "moves-the-tag", stays: true, after: func(o *owner) { o.push(); o.pull(o.byTag()) }},
	{name: "adds-a-tag", stays: true, after: func(o *owner) {
		names := o.byTag() + " " + o.name + ":mine"
		o.run("tag "+names, "images tag "+names)
	}},
	{name: "removes-and-pulls", stays: true, after: func(o *owner) {
		o.run("rmi "+o.byTag(), "images rm --sync "+o.byTag()+" "+o.byDigest()+" "+o.first.Manifest.Config.Digest.String())
		o.pull(o.byTag())
	}},
	{name: "runs-the-tag", stays: true, after: func(o *owner) { o.create(o.byTag()) }},
	{name: "ran-the-digest", stays: true, only: []string{"docker"}, after: func(o *owner) { o.create(o.byDigest()); o.removeContainer() }},
}

// Each row has a repository of its own. The node is stopped while the owner acts.
func TestOnlyVersionsThatNobodyHasClaimedAreRemoved(t *testing.T) {
	t.Parallel()
	for kind, start := range runtimes {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m, registry := prepareMesh(t)
			r := start(t, registry)
			owners, command, seed := make(map[int]*owner), []string{"--unpack"}, int64(0)
			for i, row := range claimRows {
				if row.only != nil && !slices.Contains(row.only, kind) {
					continue
				}
				o := &owner{t: t, kind: kind, runtime: r, repo: row.name, name: registry + "/" + row.name}
				o.push = func() *harness.Image { seed++; return m.Registry.PushImage(t, o.repo, seed, 1000) }
				o.first, owners[i], command = o.push(), o, append(command, o.byTag())
				if row.before != nil {
					row.before(o)
				}
			}
			n := startWith(t, m, r)
			unpack := func() {
				_, err := n.Run(t, append([]string{"preheat", "--wait"}, command...)...)
				harness.Must(t, err)
			}
			unpack()
			harness.Must(t, n.Terminate(t, time.Minute))
			for i, o := range owners {
				if after := claimRows[i].after; after != nil {
					after(o)
				}
				o.push()
			}
			n.Start(t)
			unpack()
			for i, o := range owners {
				if has := o.hasFirst(); has != claimRows[i].stays {
					t.Errorf("%s: the runtime has the first version: %v", o.repo, has)
				}
			}
		})
	}
}

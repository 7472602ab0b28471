//go:build kube

package kube

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Images are kept ready: one on all nodes, a private one in a zone. Their pods start without a pull.
func (r release) keep() {
	r.kept, r.private = r.registry.pushApp(r.t, "kept", 7, appSize), r.registry.pushApp(r.t, "private/app", 8, appSize)
	r.meshd(r.nodes[0], "preheat --unpack --keep --wait "+r.kept.ref)
	r.meshd(r.nodes[1], "preheat --unpack --keep --wait --scope=zone=west "+r.private.ref)
	r.startKept(r.nodes[0], r.base, r.kept)
	r.startKept(r.nodes[1], r.base, r.kept, r.private)
}

// A node that has joined later gets the kept images by itself.
func (r release) keepOnLateNode() {
	r.eventually("the kept images", func() error {
		return r.ready(map[string]int{r.base.ref: 3, r.kept.ref: 3, r.private.ref: 2})
	})
	late := r.nodes[2]
	r.startKept(late, r.base, r.kept, r.private)
	// The first node and the seed pod have the login too. Either may read the layers for the zone west.
	from := slices.DeleteFunc(r.registry.logins(), func(addr string) bool { return addr == r.nodes[0].addr })
	if !slices.Equal(from, []string{r.nodes[1].addr, late.addr}) {
		r.t.Errorf("logins for private images came from %v", from)
	}
	for _, n := range r.nodes {
		if files, _ := n.command("grep", "-rlF", harness.Password, "/var/lib/meshd").Output(); len(files) > 0 {
			r.t.Errorf("the password is on the disk of %s: %s", n.name, files)
		}
	}
}

// ready returns nil if these images, and no others, are ready on so many nodes.
func (r release) ready(want map[string]int) error {
	var fleet struct {
		Kept []struct {
			Image string
			Ready int
		}
	}
	err := r.ask(r.nodes[0], "fleet", &fleet)
	for _, k := range fleet.Kept {
		if err == nil && k.Ready != want[k.Image] {
			err = fmt.Errorf("%s is ready on %d nodes", k.Image, k.Ready)
		}
	}
	if err == nil && len(fleet.Kept) != len(want) {
		err = fmt.Errorf("%d images are kept", len(fleet.Kept))
	}
	return err
}

// startKept starts a pod from each of the images. The kubelet must not pull them, nor may the registry send
// anything. In all, it has sent each image once.
func (r release) startKept(n *node, images ...app) {
	r.t.Helper()
	for i, a := range images {
		before := r.registry.proxy.Counts()
		pod := fmt.Sprintf("%s-kept-%d", n.name, i)
		r.runPod(n, pod, a)
		r.eventually("an event", func() error {
			out := r.kubectl("get events -o jsonpath={.items[*].message} --field-selector reason=Pulled,involvedObject.name=" + pod)
			if !strings.Contains(out, "already present") {
				return fmt.Errorf("%s: %q", pod, out)
			}
			return nil
		})
		if after := r.registry.proxy.Counts(); after.BlobBytes != before.BlobBytes || after.Manifests != before.Manifests {
			r.t.Errorf("the registry has sent something for %s", a.ref)
		}
		r.checkOneCopy(a)
	}
}

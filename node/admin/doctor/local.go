package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/seed/storage"
)

func (n *Node) checkReady(context.Context) []Check {
	if err := n.Ready(); err != nil {
		return one(Warn, "node", err.Error(), "wait until it is ready; the log says what it waits for")
	}
	return one(OK, "node", fmt.Sprintf("up for %v, %s", time.Since(n.Started).Round(time.Second), n.Host.ID()), "")
}

// checkIdentity reports another host that has the same identity, because one is a copy of the other.
func (n *Node) checkIdentity(context.Context) []Check {
	twin := n.Twin()
	if twin == "" {
		return nil
	}
	return one(Fail, "identity", fmt.Sprintf("the host at %s has the same identity as this one: one is a copy of the other, and they share nothing", twin),
		"on the copy: stop meshd, remove "+filepath.Join(n.Config.DataDir, config.IdentityFile)+", start meshd")
}

// checkSettings names settings that are valid but probably a mistake.
func (n *Node) checkSettings(context.Context) []Check {
	var out []Check
	for _, warning := range n.Config.Warnings() {
		out = append(out, Check{Warn, "settings", warning, "correct it and restart the node, unless it is intended"})
	}
	return out
}

func (n *Node) checkMeshKey() Check {
	path := n.Config.P2P.MeshKey
	if path == "" {
		if len(n.Config.P2P.Bootstrap) > 0 {
			return Check{
				Fail, "mesh key", "none, although a bootstrap address is given: a node without the key can join no mesh",
				"set --mesh-key, and use the same key on every host",
			}
		}
		return Check{OK, "mesh key", "none: this node does not connect to other hosts", ""}
	}
	if _, err := p2p.MeshKeyIDs(path); err != nil {
		return Check{Fail, "mesh key", err.Error(), "correct the file (chmod 600 " + path + "): otherwise the node will not start again"}
	}
	return Check{OK, "mesh key", path, ""}
}

// checkDisk checks the free space, and whether the node keeps what is pulled.
func (n *Node) checkDisk(context.Context) []Check {
	dir := n.Config.DataDir
	free, reserved, err := n.Store.Space()
	if err != nil {
		return one(Fail, "disk", fmt.Sprintf("%s: %v", dir, err), "mount it, and restart the node")
	}
	return diskChecks(disk{dir, free, reserved, n.Store.Fits(1) == nil}, n.Exchange.Status().NotKept)
}

// disk is the disk of a data directory.
type disk struct {
	dir            string
	free, reserved int64 // bytes; the store leaves reserved ones to other programs
	fits           bool  // the store can make room for a blob
}

// diskChecks returns one problem for each cause. notKept is nil if what was pulled last has been stored.
func diskChecks(d disk, notKept *exchange.Shortage) []Check {
	space := d.check()
	switch {
	case space.Level == Fail:
		return []Check{space}
	case notKept == nil:
		return []Check{space, {OK, "cache", "keeps what is pulled", ""}}
	}
	return []Check{space, {Fail, "cache", fmt.Sprintf("keeps nothing since %s: %s", notKept.Since.Local().Format(time.DateTime), notKept.Why), notKept.Do}}
}

// scarce is the free space above --min-free below which a disk counts as nearly full, unless
// --min-free is small itself.
const scarce = 3 << 30

// check compares the free bytes with those that the store leaves free.
func (d disk) check() Check {
	found := fmt.Sprintf("%.1f GiB free at %s", float64(d.free)/(1<<30), d.dir)
	full := fmt.Sprintf("%s, no more than the %.1f GiB of --min-free: ", found, float64(d.reserved)/(1<<30))
	const do = "free some space, or move --data-dir to a larger disk"
	switch {
	case d.free <= d.reserved && !d.fits:
		return Check{Fail, "disk", full + "the node passes blobs on without storing them", do}
	case d.free <= d.reserved:
		return Check{Warn, "disk", full + "each new blob takes the place of older ones", do}
	case d.free < min(4*d.reserved, d.reserved+scarce):
		return Check{Warn, "disk", found, "free some space, or lower --cache-size to fit the disk"}
	}
	return Check{OK, "disk", found, ""}
}

// checkBucket checks whether a seed can use its bucket.
func (n *Node) checkBucket(ctx context.Context) []Check {
	if n.Storage == nil {
		return nil
	}
	return bucketChecks(n.Storage.Check(ctx))
}

func bucketChecks(s storage.State) []Check {
	var out []Check
	for _, h := range []struct {
		doing string
		storage.Health
	}{{"read", s.Read}, {"write", s.Write}} {
		if h.Problem == "" {
			continue
		}
		do := "check --seed-storage and the connection to the bucket; meanwhile this seed reads from the registries"
		switch h.Problem {
		case "forbidden":
			do = "allow the credentials of this host to read, write and delete there"
		case "full":
			do = "make room in the bucket"
		}
		out = append(out, Check{Fail, "bucket", fmt.Sprintf("cannot %s: %s: %s", h.doing, h.Problem, h.Detail), do})
	}
	if out == nil {
		return one(OK, "bucket", fmt.Sprintf("answers; %d blobs wait to be written", s.Pending), "")
	}
	return out
}

// checkClients tells an operator who has forgotten to set a client up. A host without pulls is no problem.
func (n *Node) checkClients(context.Context) []Check {
	if n.Pulled() {
		return one(OK, "clients", "pull through this node", "")
	}
	return one(Skipped, "clients", "none has pulled through this node yet: if one should have, see meshd setup --help; in Kubernetes, containerd needs its config_path", "")
}

// checkPulls reports pulls that failed lately, for whatever reason.
func (n *Node) checkPulls(context.Context) []Check {
	if found := n.FailedPulls(); found != "" {
		return one(Warn, "pulls", found, "sudo meshd pulls --failed names the images, and the sources that the pulls waited for")
	}
	return one(OK, "pulls", "none failed within the last hour", "")
}

// BypassedPull is the last pull from a registry that has bypassed the node.
type BypassedPull struct {
	Registry, Client, Reason string
	Started                  time.Time
}

// remedy returns the command for the client of the pull.
func (b BypassedPull) remedy() string {
	switch program, _, _ := strings.Cut(b.Client, "/"); program {
	case "docker", "buildkit":
		return "sudo meshd setup docker --registry " + b.Registry + " --credentials docker"
	case "containerd":
		return "sudo meshd setup containerd --registry " + b.Registry + " --credentials FILE"
	}
	return "log in at the node too; `sudo meshd setup podman --dry-run` (or crio) prints the command"
}

// checkBypasses reports the registries whose private images clients have pulled directly.
func (n *Node) checkBypasses(context.Context) (out []Check) {
	for _, b := range n.BypassedPulls() {
		found := fmt.Sprintf("a private pull from %s has bypassed meshd at %s: %s",
			b.Registry, b.Started.Local().Format(time.DateTime), b.Reason)
		out = append(out, Check{Warn, "bypass", found, b.remedy()})
	}
	return out
}

// checkLimits reports rate limits that slow this host, and those that pull from it.
func (n *Node) checkLimits(context.Context) []Check {
	if found := n.HeldBy(); found != "" {
		return one(Warn, "limits", found, "raise it (meshd limits --help; for the next start, set --upload-limit, --download-limit or --origin-limit), unless it is intended")
	}
	return nil
}

// checkDataDir checks the permissions of the data dir and the secrets in it, and whether the node
// can write there.
func (n *Node) checkDataDir(context.Context) []Check {
	dir := n.Config.DataDir
	var out []Check
	add := func(level Level, found, do string) { out = append(out, Check{level, "data dir", found, do}) }
	for _, f := range []struct {
		path      string
		forbidden fs.FileMode // permission bits
		level     Level       // if one of them is set
		mode      string      // right permissions, for chmod
		optional  bool        // the file may be missing
	}{
		{dir, 0o022, Warn, "700", false},
		{filepath.Join(dir, config.IdentityFile), 0o077, Fail, "600", false}, // the node refuses to start with it
		{filepath.Join(dir, config.MeshKeyFile), 0o077, Fail, "600", true},
		{filepath.Join(dir, config.CAKeyFile), 0o077, Fail, "600", true},
		{filepath.Join(dir, config.AdminTokenFile), 0o077, Fail, "600", true},
	} {
		info, err := os.Stat(f.path)
		switch {
		case f.optional && errors.Is(err, fs.ErrNotExist):
		case err != nil:
			add(Fail, err.Error(), "restore it, or, if the disk was full when the node started, make room and restart the node: each start without it gives a new peer id")
		case info.Mode().Perm()&f.forbidden != 0 && !fileperm.Shielded(f.path):
			add(f.level, fmt.Sprintf("%s is open to others (mode %#o)", f.path, info.Mode().Perm()), "chmod "+f.mode+" "+f.path)
		}
	}
	test, err := os.CreateTemp(dir, ".doctor-*")
	if err == nil {
		err = errors.Join(test.Close(), os.Remove(test.Name()))
	}
	if err != nil {
		add(Fail, "not writable: "+err.Error(), "make the user that runs meshd its owner, or mount it read-write")
	}
	if len(out) == 0 {
		add(OK, dir, "")
	}
	return out
}

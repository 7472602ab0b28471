package unpack

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// dockerHost is a node and its dockerd.
type dockerHost struct {
	*fakeDocker
	t    *testing.T
	file string
	node *Runtime
}

func startHost(t *testing.T) *dockerHost {
	t.Helper()
	h := &dockerHost{fakeDocker: startDocker(t), t: t, file: filepath.Join(t.TempDir(), "unpacked")}
	h.node = newRuntime(h.socket, h.file)
	return h
}

func (h *dockerHost) preheat(i Image) { h.unpack(h.t, h.node, i) }

func (h *dockerHost) ownerPulls(name string) { h.change(func() { h.pull(io.Discard, name) }) }

func (h *dockerHost) happens(times int, kind, action, name string) {
	h.change(func() {
		for range times {
			h.log(kind, action, name)
		}
	})
}

func (h *dockerHost) restart() {
	stopped, stop := context.WithCancel(h.t.Context())
	stop()
	_ = h.node.Run(stopped)
	h.node = newRuntime(h.socket, h.file)
}

func TestOnlyReplacedImagesThatNobodyHasClaimedAreRemoved(t *testing.T) {
	old := app("old")
	id := old.Digest.String()
	byDigest := old.Repository + "@" + id
	unreachable := func(h *dockerHost) {
		h.change(func() { h.progress = map[bool]string{false: `{"error":"refused"}`} })
	}
	withTag := func(i Image, tag string) Image { i.Tag = tag; return i }
	for name, row := range map[string]struct {
		before, after func(*dockerHost) // meshd's pull of the old version
		stays         bool
	}{
		"unused":                   {},
		"pulled by its tag":        {after: func(h *dockerHost) { h.ownerPulls(old.Name()) }},
		"was run by its tag":       {after: func(h *dockerHost) { h.happens(1, "container", "create", old.Name()) }},
		"registry is out of reach": {before: unreachable},
		"the staged name is listed as a tag": {before: func(h *dockerHost) {
			unreachable(h)
			h.change(func() { h.digestTags = true })
		}},
		"meshd has moved both of its tags": {after: func(h *dockerHost) {
			h.preheat(withTag(old, "stable"))
			h.preheat(withTag(app("stable"), "stable"))
		}},
		"many events that meshd has seen": {after: func(h *dockerHost) {
			for range 3 {
				h.happens(maxEvents-1, "container", "exec_die", "")
				h.node.own.follow(h.t.Context(), h.socket)
			}
		}},

		"pulled by its digest before": {stays: true, before: func(h *dockerHost) { h.ownerPulls(byDigest) }},
		"pulled by its digest after":  {stays: true, after: func(h *dockerHost) { h.ownerPulls(byDigest) }},
		"pulled by its digest meanwhile": {stays: true, before: func(h *dockerHost) {
			h.change(func() { h.onPull = func(string) { h.log("image", "pull", byDigest) } })
		}},
		"pulled from the mirror before": {stays: true, before: func(h *dockerHost) { h.ownerPulls(old.stagedName(h.node.cfg.Mirror)) }},
		"preheated by its digest":       {stays: true, after: func(h *dockerHost) { h.preheat(withTag(old, "")) }},
		"has another tag of meshd":      {stays: true, after: func(h *dockerHost) { h.preheat(withTag(old, "stable")) }},
		"has another tag":               {stays: true, after: func(h *dockerHost) { h.change(func() { h.names["backup:1"] = id }) }},
		"used by a container":           {stays: true, after: func(h *dockerHost) { h.change(func() { h.used = []string{id} }) }},
		"was run by its digest":         {stays: true, after: func(h *dockerHost) { h.happens(1, "container", "create", byDigest) }},
		"was run by its ID":             {stays: true, after: func(h *dockerHost) { h.happens(1, "container", "create", old.Digest.Encoded()[:12]) }},
		"removed and pulled again":      {stays: true, after: func(h *dockerHost) { h.happens(1, "image", "delete", id) }},
		"the owner has moved the tag": {stays: true, after: func(h *dockerHost) {
			h.change(func() { h.tag = app("between").Digest })
			h.ownerPulls(old.Name())
		}},
		"many events that meshd has missed": {stays: true, after: func(h *dockerHost) { h.happens(maxEvents, "container", "exec_die", "") }},
		"dockerd has restarted":             {stays: true, after: func(h *dockerHost) { h.change(func() { h.events = nil }) }},
		"unpacked by an earlier release": {stays: true, after: func(h *dockerHost) {
			if err := os.WriteFile(h.file, []byte(id+"\n"), 0o600); err != nil {
				h.t.Fatal(err)
			}
			h.node = newRuntime(h.socket, h.file)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			h := startHost(t)
			if row.before != nil {
				row.before(h)
			}
			h.preheat(old)
			if row.after != nil {
				row.after(h)
			}
			h.restart()
			h.preheat(app("new"))
			if h.has("old") != row.stays {
				t.Errorf("has the old version: %v", h.has("old"))
			}
			h.preheat(app("newest"))
			if h.has("old") != row.stays || h.has("new") || !h.has("newest") {
				t.Errorf("one version later it has the old one: %v, the new one: %v", h.has("old"), h.has("new"))
			}
		})
	}
}

func TestStagedNameOfTheOwnerStays(t *testing.T) {
	h, i := startHost(t), app("one")
	staged := i.stagedName(h.node.cfg.Mirror)
	h.ownerPulls(staged)
	h.preheat(i)
	if has, err := h.node.Has(t.Context(), staged, i.Digest); !has {
		t.Errorf("%s is gone: %v", staged, err)
	}
}

func TestNamesOfDockerHubAreMeshdsOwn(t *testing.T) {
	for repository, short := range map[string]string{"docker.io/library/nginx": "nginx", "docker.io/team/app": "team/app"} {
		p := ownPull{image: Image{Repository: repository, Tag: "1"}}
		if !p.movesTag(short+":1") || !p.movesTag(repository+":1") || p.movesTag(short+":2") || !p.addsDigest(short+"@sha256:1") {
			t.Errorf("%s is not taken for %s", short, repository)
		}
	}
}

// An earlier release takes each word of the file for the ID of an image that it may remove.
func TestEarlierReleaseFindsNoIDInTheFile(t *testing.T) {
	h := startHost(t)
	h.preheat(app("one"))
	if data, err := os.ReadFile(h.file); err != nil || len(strings.Fields(string(data))) != 1 || data[0] != '{' {
		t.Errorf("%s, %v", data, err)
	}
}

package unpack

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/opencontainers/go-digest"
)

// listen listens on a new Unix socket.
func listen(t *testing.T) (l net.Listener, socket string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "meshd-") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket = filepath.Join(dir, "sock")
	if l, err = net.Listen("unix", socket); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, socket
}

// newRuntime returns a runtime whose disk has plenty of room.
func newRuntime(socket, file string) *Runtime {
	r := New(Config{Socket: socket, File: file, Mirror: "127.0.0.1:65001", MinFree: func(int64) int64 { return 0 }})
	r.room.diskOf = func(string) (disk, error) { return disk{1 << 40, 1 << 40}, nil }
	return r
}

// app returns a version of r.example:8443/app:main.
func app(version string) Image {
	return Image{Repository: "r.example:8443/app", Tag: "main", Digest: digest.FromString(version)}
}

// fakeDocker has the API of dockerd, with images whose IDs are their digests.
type fakeDocker struct {
	socket string

	mu       sync.Mutex
	tag      digest.Digest     // what the registry's tags name
	names    map[string]string // IDs, by the names of images
	used     []string          // IDs
	progress map[bool]string   // of pulls that fail, by whether they are from the mirror
	pulls    []string
	events   []dockerEvent // the latest maxEvents
	clock    int64         // the time of the last one
	// digestTags lists names with a digest as tags, if they were pulled, as containerd's image store does.
	digestTags bool
	onPull     func(name string)
}

func (d *fakeDocker) log(kind, action, name string) {
	d.clock++
	e := dockerEvent{Type: kind, Action: action, TimeNano: d.clock}
	e.Actor.ID, e.Actor.Attributes = name, map[string]string{"image": name}
	d.events = append(d.events[max(0, len(d.events)+1-maxEvents):], e)
}

func startDocker(t *testing.T) *fakeDocker {
	t.Helper()
	l, socket := listen(t)
	d := &fakeDocker{socket: socket, names: make(map[string]string)}
	server := &http.Server{Handler: d}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { server.Close() })
	return d
}

func (d *fakeDocker) change(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *fakeDocker) images() (all []dockerImage) {
	for name, id := range d.names {
		at := slices.IndexFunc(all, func(i dockerImage) bool { return i.ID == id })
		if at < 0 {
			at, all = len(all), append(all, dockerImage{ID: id})
		}
		if strings.Contains(name, "@") {
			all[at].RepoDigests = append(all[at].RepoDigests, name)
		}
		if !strings.Contains(name, "@") || d.digestTags && slices.Contains(d.pulls, name) {
			all[at].RepoTags = append(all[at].RepoTags, name)
		}
	}
	return all
}

func (d *fakeDocker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w.Header().Set("Api-Version", "1.52")
	name, answer := strings.TrimPrefix(r.URL.Path, "/images/"), json.NewEncoder(w)
	switch {
	case r.URL.Path == "/_ping", r.URL.Path == "/info":
		fmt.Fprint(w, `{"DockerRootDir":"/var/lib/docker"}`)
	case r.URL.Path == "/containers/json":
		var all []map[string]string
		for _, id := range d.used {
			all = append(all, map[string]string{"ImageID": id})
		}
		_ = answer.Encode(all)
	case r.URL.Path == "/events":
		for _, e := range d.events {
			if eventTime(e.TimeNano) >= r.FormValue("since") {
				_ = answer.Encode(e)
			}
		}
	case name == "json":
		_ = answer.Encode(d.images())
	case name == "create":
		d.pull(w, r.FormValue("fromImage"))
	case r.Method == http.MethodDelete:
		delete(d.names, name)
	case strings.HasSuffix(name, "/tag"):
		d.names[r.FormValue("repo")+":"+r.FormValue("tag")] = d.names[strings.TrimSuffix(name, "/tag")]
	default:
		name = strings.TrimSuffix(name, "/json")
		for _, i := range d.images() {
			if i.ID == name || i.ID == d.names[name] {
				_ = answer.Encode(i)
				return
			}
		}
		w.WriteHeader(http.StatusNotFound)
	}
}

func (d *fakeDocker) pull(w io.Writer, name string) {
	d.pulls = append(d.pulls, name)
	fmt.Fprintln(w, `{"status":"Pulling"}`)
	if failure := d.progress[strings.HasPrefix(name, "127.")]; failure != "" {
		fmt.Fprint(w, failure)
		return
	}
	_, id, byDigest := strings.Cut(name, "@")
	if !byDigest {
		id = d.tag.String()
		d.names[name[:strings.LastIndexByte(name, ':')]+"@"+id] = id
	}
	d.names[name] = id
	d.log("image", "pull", name)
	if d.onPull != nil {
		d.onPull(name)
	}
}

// unpack pushes an image, and has the runtime unpack it.
func (d *fakeDocker) unpack(t *testing.T, r *Runtime, i Image) {
	t.Helper()
	d.change(func() { d.tag = i.Digest })
	if note, err := r.Unpack(t.Context(), i); err != nil || note != "" {
		t.Fatalf("%q, %v", note, err)
	}
}

// has reports whether there is an image of this version.
func (d *fakeDocker) has(version string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.images(), func(i dockerImage) bool { return i.ID == app(version).Digest.String() })
}

func TestDockerPullsFromTheMirrorFirstAndOnlyOnce(t *testing.T) {
	d := startDocker(t)
	r := newRuntime(d.socket, filepath.Join(t.TempDir(), "ids"))
	i := app("one")
	d.unpack(t, r, i)
	d.unpack(t, r, i)
	staged := "127.0.0.1:65001/r.example.port-8443/app@" + i.Digest.String()
	d.change(func() {
		if !slices.Equal(d.pulls, []string{staged, i.Name()}) || d.names[staged] != "" {
			t.Errorf("pulled %v, has %v", d.pulls, d.names)
		}
	})
}

func TestResultOfDockerPull(t *testing.T) {
	const refused = `{"errorDetail":{"message":"refused"}}`
	for name, row := range map[string]struct {
		mirror, registry string // the progress of pulls from there; "": they work
		moved            bool   // the tag names another image
		note, err        string
	}{
		"errorDetail only":      {mirror: refused, registry: refused, err: "refused"},
		"errorDetail is empty":  {mirror: refused, registry: `{"errorDetail":{"code":500}}`, err: "the pull failed"},
		"error only":            {mirror: refused, registry: `{"error":"denied"}`, err: "denied"},
		"cut off":               {mirror: refused, registry: `{"status":`, err: "cut off"},
		"no error and no image": {mirror: refused, registry: " ", err: "and not to sha256:"},
		"another image":         {moved: true, err: "and not to sha256:"},
		"disk is full":          {mirror: `{"error":"write: no space left on device"}`, err: "no space left"},
		"mirror out of reach":   {mirror: refused, note: "could not pull from its node"},
		"registry out of reach": {registry: refused},
	} {
		t.Run(name, func(t *testing.T) {
			d, i := startDocker(t), app("one")
			d.change(func() {
				d.tag, d.progress = i.Digest, map[bool]string{true: row.mirror, false: row.registry}
				if row.moved {
					d.tag = app("two").Digest
				}
			})
			r := newRuntime(d.socket, filepath.Join(t.TempDir(), "ids"))
			note, err := r.Unpack(t.Context(), i)
			if (err != nil) != (row.err != "") || err != nil && !strings.Contains(err.Error(), row.err) {
				t.Errorf("got %v, want %q", err, row.err)
			}
			if (note != "") != (row.note != "") || !strings.Contains(note, row.note) {
				t.Errorf("note %q, want %q", note, row.note)
			}
			if has, err := r.Has(t.Context(), i.Name(), i.Digest); err != nil || has != (row.err == "") {
				t.Errorf("has it: %v, %v", has, err)
			}
		})
	}
}

func TestHoldNamesWhatIsGoneAndRemovesWhatIsNoLongerUsed(t *testing.T) {
	d := startDocker(t)
	r := newRuntime(d.socket, filepath.Join(t.TempDir(), "ids"))
	d.unpack(t, r, app("old"))
	d.change(func() { d.used = []string{app("old").Digest.String()} })
	i := app("new")
	d.unpack(t, r, i)
	d.change(func() { d.used = nil })
	gone, err := r.Hold(t.Context(), map[string]digest.Digest{i.Name(): i.Digest, "r.example/other:1": i.Digest})
	if err != nil || !slices.Equal(gone, []string{"r.example/other:1"}) || d.has("old") {
		t.Errorf("gone: %v, %v; has the old version: %v", gone, err, d.has("old"))
	}
}

func TestMissingSocketIsNamed(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "none")
	if err := Check(t.Context(), socket); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), socket) {
		t.Error(err)
	}
	if err := CheckRights(socket); err != nil {
		t.Errorf("the runtime may start later, but: %v", err)
	}
}

func TestAdviceFitsTheModeOfTheSocket(t *testing.T) {
	_, socket := listen(t)
	for mode, closed := range map[os.FileMode]bool{0o660: false, 0o600: true} {
		if err := os.Chmod(socket, mode); err != nil {
			t.Fatal(err)
		}
		if got := HowToAllow(socket); !strings.Contains(got, "SupplementaryGroups=") || strings.Contains(got, "open it to its group") != closed {
			t.Errorf("mode %o: %s", mode, got)
		}
	}
}

package get

import (
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testModel is a download from a hub of its own. Sets of files are written as "PATH=CONTENT …".
type testModel struct {
	Model
	t      *testing.T
	server *hubtest.Hub
	notes  string
}

func newTestModel(t *testing.T, files string) *testModel {
	h, err := hubtest.New()
	must(t, err)
	t.Cleanup(h.Close)
	h.Distance, h.Large = 0, 2
	h.Add("models/org/model", hubtest.Repository{})
	m := &testModel{t: t, server: h}
	m.Model = Model{
		Name: "org/model", Target: filepath.Join(t.TempDir(), "model") + "/", Client: file.New(file.Config{}), hub: h.URL,
		Progress: func(string) Progress { return &silent{out: io.Discard} }, Note: func(s string) { m.notes += s + "\n" },
	}
	t.Cleanup(func() { m.Client.Close() })
	m.push(files)
	return m
}

func parseFiles(files string) map[string][]byte {
	parsed := map[string][]byte{}
	for f := range strings.FieldsSeq(files) {
		name, content, _ := strings.Cut(f, "=")
		parsed[name] = []byte(content)
	}
	return parsed
}

func (m *testModel) push(files string) { m.server.Commit("models/"+m.Name, "main", parseFiles(files)) }

func (m *testModel) write(files string) {
	for name, content := range parseFiles(files) {
		at := filepath.Join(m.Target, name)
		must(m.t, os.MkdirAll(filepath.Dir(at), 0o755))
		must(m.t, os.WriteFile(at, content, 0o644))
	}
}

// interruptAt runs the download until it reaches a file.
func (m *testModel) interruptAt(name string) {
	ctx, cancel := context.WithCancel(m.t.Context())
	defer cancel()
	run := m.Model
	run.oneByOne = true
	run.Progress = func(at string) Progress {
		if at == filepath.Join(m.Target, name) {
			cancel()
		}
		return m.Progress(at)
	}
	if err := run.Run(ctx); code(err) != ExitInterrupted {
		m.t.Fatal(err)
	}
}

// expect checks which files the target has.
func (m *testModel) expect(want string) {
	m.t.Helper()
	var files []string
	must(m.t, fs.WalkDir(os.DirFS(m.Target), ".", func(name string, _ fs.DirEntry, err error) error {
		if data, err := os.ReadFile(filepath.Join(m.Target, name)); err == nil && !strings.HasPrefix(name, ownDir) {
			files = append(files, name+"="+string(data))
		}
		return err
	}))
	if got := strings.Join(files, " "); got != want {
		m.t.Errorf("the target has %q, want %q", got, want)
	}
}

func TestInterruptedModelIsInvisibleAndResumed(t *testing.T) {
	const files = "a.bin=a1 config.json=1 z.bin=z1"
	for name, mkdir := range map[string]bool{"new directory": false, "directory created in between": true} {
		t.Run(name, func(t *testing.T) {
			m := newTestModel(t, files)
			m.interruptAt("z.bin")
			if exists(m.Target) {
				t.Error("the target exists")
			}
			if mkdir {
				must(t, os.Mkdir(m.Target, 0o755))
			}
			must(t, m.Run(t.Context()))
			m.expect(files)
			if m.server.Sent([]byte("a1")) != 2 || exists(filepath.Clean(m.Target)+partSuffix) {
				t.Error("a file came twice, or the stage is left")
			}
		})
	}
}

func TestUpdateOfModel(t *testing.T) {
	const one, two = "a.bin=a1 config.json=1 old.bin=o1", "a.bin=a2 config.json=1 z.bin=z2"
	const both = "a.bin=a2 config.json=1 old.bin=o1 z.bin=z2"
	for _, row := range []struct {
		name       string
		before     func(*testModel)
		want, kept string
	}{
		{"after an interruption", func(m *testModel) { m.interruptAt("z.bin"); m.expect(one) }, two, ""},
		{"in the working directory", func(m *testModel) { m.t.Chdir(m.Target); m.Target = "." }, two, ""},
		{"with a file of the user", func(m *testModel) { m.write("zz.txt=mine") }, two + " zz.txt=mine", ""},
		{"with a changed shard", func(m *testModel) { m.write("old.bin=my") }, "a.bin=a2 config.json=1 old.bin=my z.bin=z2", "old.bin"},
		{"with a filter", func(m *testModel) { m.Files.Include = []string{"z.bin"} }, one + " z.bin=z2", `"a.bin" "old.bin"`},
		{"with a damaged record", func(m *testModel) { m.write(recordFile + "=null") }, both, "old.bin"},
		{"written by an older release", func(m *testModel) {
			must(m.t, os.RemoveAll(filepath.Join(m.Target, ".cache")))
			m.write("z.bin.meshd-part=z z.bin.meshd-part.json={}")
		}, both, "old.bin"},
		{"from another repository", func(m *testModel) {
			m.Name = "org/other"
			m.server.Add("models/org/other", hubtest.Repository{})
			m.push(two)
		}, both, "old.bin"},
		{"a file becomes a directory and back", func(m *testModel) {
			m.push("a.bin/x=x1")
			must(m.t, m.Run(m.t.Context()))
			m.expect("a.bin/x=x1")
			m.push(two)
		}, two, ""},
		{"after a failure between two renames", func(m *testModel) {
			m.write("z.bin/x=mine")
			if err := m.Run(m.t.Context()); code(err) != ExitDisk {
				m.t.Error(err)
			}
			m.expect(one + " z.bin/x=mine")
			must(m.t, os.RemoveAll(m.Target+"z.bin"))
		}, two, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := newTestModel(t, one)
			must(t, m.Run(t.Context()))
			m.push(two)
			row.before(m)
			must(t, m.Run(t.Context()))
			m.expect(row.want)
			if _, kept, said := strings.Cut(m.notes, "kept files"); said != (row.kept != "") || !strings.Contains(kept, row.kept) {
				t.Errorf("notes: %s", m.notes)
			}
		})
	}
}

func TestCompleteModelNeedsNoStage(t *testing.T) {
	m := newTestModel(t, "a.bin=a1")
	m.write("a.bin=a1 " + ownDir + "/part/lock/x=in-the-way")
	must(t, m.Run(t.Context()))
	m.push("a.bin=a2")
	if err := m.Run(t.Context()); code(err) != ExitDisk {
		t.Error(err)
	}
}

func TestFailedUpdateKeepsOldModel(t *testing.T) {
	m := newTestModel(t, "config.json=1 x/a=a1 z=z1")
	must(t, m.Run(t.Context()))
	m.write("onnx=mine")
	m.push("config.json=2 onnx/a=a2 x=x2 z/y/x=z2")
	if err := m.Run(t.Context()); code(err) != ExitDisk {
		t.Error(err)
	}
	m.expect("config.json=1 onnx=mine x/a=a1 z=z1")
}

func TestOldModelStaysIfBothDoNotFit(t *testing.T) {
	const one = "a.bin=a1 config.json=1 old.bin=o1"
	m := newTestModel(t, one)
	must(t, m.Run(t.Context()))
	m.free = func() int64 { return 0 }
	m.push("a.bin=a2 config.json=1 z.bin=z2")
	if err := m.Run(t.Context()); code(err) != ExitDisk || !strings.Contains(err.Error(), "--make-room") {
		t.Error(err)
	}
	m.expect(one)
}

func TestUpdateMakesRoomOnRequest(t *testing.T) {
	const one, two = "a.bin=a1 config.json=1 old.bin=o1", "a.bin=a2 config.json=1 z.bin=z2"
	m := newTestModel(t, one)
	m.MakeRoom = true
	must(t, m.Run(t.Context()))
	m.free = func() int64 { return 0 }
	m.push(two + " more.bin=m2")
	if err := m.Run(t.Context()); code(err) != ExitDisk {
		t.Error(err)
	}
	m.expect(one)
	m.push(two)
	m.interruptAt("z.bin")
	m.expect("")
	m.free = nil
	must(t, m.Run(t.Context()))
	m.expect(two)
}

func TestOtherRepositoryKeepsInterruptedDownload(t *testing.T) {
	m := newTestModel(t, "a.bin=a1 z.bin=z1")
	m.interruptAt("z.bin")
	other := newTestModel(t, "")
	other.Name, other.Target = "org/other", m.Target
	other.server.Add("models/org/other", hubtest.Repository{})
	other.push("b.bin=b1")
	must(t, other.Run(t.Context()))
	must(t, m.Run(t.Context()))
	m.expect("a.bin=a1 b.bin=b1 z.bin=z1")
	if m.server.Sent([]byte("a1")) != 2 {
		t.Error("a file came twice")
	}
}

func TestModelArrivesIfUsualStageIsTaken(t *testing.T) {
	for _, taken := range []string{".cache", "../model" + partSuffix} {
		m := newTestModel(t, "a.bin=a1")
		m.write(taken + "=mine")
		if err := m.Run(t.Context()); err != nil || !exists(m.Target+"a.bin") {
			t.Errorf("%s: %v", taken, err)
		}
	}
}

func TestFileIsDoneOnlyWhenInPlace(t *testing.T) {
	m := newTestModel(t, "a.bin=a1 z.bin=z1")
	var events strings.Builder
	m.Progress = func(name string) Progress { return NewProgress(&events, true, name) }
	done := func() int { return strings.Count(events.String(), `"event":"done"`) }
	m.interruptAt("z.bin")
	early := done()
	must(t, m.Run(t.Context()))
	if early != 0 || done() != 2 {
		t.Error(events.String())
	}
}

package p2p

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/fileperm/permtest"
)

// newKeyFile makes a key file as an operator does.
func newKeyFile(t *testing.T) string {
	t.Helper()
	text, err := NewMeshKey()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "mesh.key")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestOwnKeyIsMadeOnce(t *testing.T) {
	dir := permtest.SharedDir(t)
	given, err := OpenKeyring(newKeyFile(t))
	if err != nil || len(given.Newest()) != 32 {
		t.Fatalf("%d bytes, %v", len(given.Newest()), err)
	}
	own, err := OpenOwnKeyring(filepath.Join(dir, "mesh.key"))
	if err != nil || bytes.Equal(own.Newest(), given.Newest()) {
		t.Fatalf("own key: %v", err)
	}
	again, err := OpenOwnKeyring(filepath.Join(dir, "mesh.key"))
	if err != nil || !bytes.Equal(own.Newest(), again.Newest()) {
		t.Errorf("the second start has another key: %v", err)
	}
	if _, err := OpenKeyring(filepath.Join(dir, "missing")); err == nil {
		t.Error("no error for a missing key file")
	}
}

// A file that is not a key file may contain a key without its header, which must not get into the
// log.
func TestErrorsDoNotQuoteKeyFiles(t *testing.T) {
	for _, text := range []string{"secret", "f7e3bda7ab8d0123456789abcdef0123456789abcdef0123456789abcdef0123\n"} {
		path := filepath.Join(t.TempDir(), "mesh.key")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenKeyring(path); err == nil || strings.Contains(err.Error(), text[:6]) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestRotateAndRetire(t *testing.T) {
	path := newKeyFile(t)
	before, err := MeshKeyIDs(path)
	if err != nil || len(before) != 1 {
		t.Fatalf("%q, %v", before, err)
	}
	if _, err := RetireMeshKey(path); err == nil {
		t.Error("the only key can be retired")
	}
	both, err := RotateMeshKey(path)
	if err != nil || len(both) != 2 || both[1] != before[0] || both[0] == before[0] {
		t.Fatalf("%q, %v", both, err)
	}
	if _, err := RotateMeshKey(path); err == nil {
		t.Error("a third key can be added")
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	after, err := RetireMeshKey(path)
	if err != nil || len(after) != 1 || after[0] != both[0] {
		t.Errorf("%q, %v", after, err)
	}
}

// Changing the mesh key keeps the owner of the key file, because the operator changes the key as
// root, and the node reads it as its own user.
func TestRotateAndRetireKeepTheOwner(t *testing.T) {
	testkit.NeedRoot(t, "only root may give files away")
	path := newKeyFile(t)
	if err := os.Chown(path, 4711, 4712); err != nil {
		t.Fatal(err)
	}
	for _, change := range []func(string) ([]string, error){RotateMeshKey, RetireMeshKey} {
		if _, err := change(path); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if st := info.Sys().(*syscall.Stat_t); st.Uid != 4711 || st.Gid != 4712 {
			t.Errorf("the file belongs to %d:%d", st.Uid, st.Gid)
		}
	}
}

func TestInvalidKeyFiles(t *testing.T) {
	one, _ := NewMeshKey()
	two, _ := NewMeshKey()
	three, _ := NewMeshKey()
	for name, text := range map[string]string{
		"empty": "", "no header": "deadbeef", "text before the key": "x\n" + one, "short": one[:60], "not hex": strings.Replace(one, "16/\n", "16/\nzz", 1),
		"same key twice": one + one, "three keys": one + two + three, "another encoding": strings.Replace(one, "base16", "base17", 1),
	} {
		path := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := OpenKeyring(path)
		if err == nil || strings.Contains(err.Error(), "dead") || strings.Contains(err.Error(), one[40:60]) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestMeshKeyAsEditorsSaveIt: a key file is read whatever an editor or a shell made of its text.
func TestMeshKeyAsEditorsSaveIt(t *testing.T) {
	text, err := NewMeshKey()
	if err != nil {
		t.Fatal(err)
	}
	want, err := parseMeshKeys([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	wide := []byte("\xff\xfe")
	for _, c := range []byte(text) {
		wide = append(wide, c, 0)
	}
	for name, raw := range map[string][]byte{
		"byte-order mark":   []byte("\ufeff" + text),
		"UTF-16":            wide,
		"Windows line ends": []byte(strings.ReplaceAll(text, "\n", "\r\n")),
		"spaces":            []byte(strings.ReplaceAll(text, "\n", " \n")),
	} {
		if got, err := parseMeshKeys(raw); err != nil || got[0].id != want[0].id {
			t.Errorf("%s: %v", name, err)
		}
	}
	binary := append([]byte(keyHeader+"/bin/\n"), "\r\n\x00 345678901234567890123456789012"[:32]...)
	if got, err := parseMeshKeys(binary); err != nil || len(got) != 1 {
		t.Errorf("binary key: %v", err)
	}
}

// FuzzMeshKeyFile checks that a file has one or two valid keys, or is refused.
func FuzzMeshKeyFile(f *testing.F) {
	f.Add([]byte(keyHeader + "/base16/\n" + strings.Repeat("0a", 32) + "\n"))
	f.Add([]byte(keyHeader + "/bin/\n" + strings.Repeat("x", 32) + keyHeader + "/base64/\nAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="))
	f.Add([]byte("/key/swarm/psk/1.0.0/\r\n/base16/\r\n"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		keys, err := parseMeshKeys(raw)
		if err == nil && (len(keys) < 1 || len(keys) > maxMeshKeys) {
			t.Errorf("%d keys", len(keys))
		}
		for _, k := range keys {
			if len(k.psk) != 32 || len(k.id) != 8 {
				t.Errorf("key of %d bytes, id %q", len(k.psk), k.id)
			}
		}
	})
}

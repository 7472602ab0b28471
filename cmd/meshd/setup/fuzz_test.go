package setup

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
)

const fuzzURL = "http://127.0.0.1:16"

// The mirror is added to daemon.json once, without a change to other settings, and can be removed
// again.
func FuzzDaemonJSON(f *testing.F) {
	for _, s := range []string{
		"", "{}", "{\n}\n", `{"a":1}`, `{"registry-mirrors":[]}`, `{"registry-mirrors":["x"],"b":{"registry-mirrors":1}}`,
		`{"registry-mirrors":[1, "http://127.0.0.1:16/"]}`, `{"registry-mirrors":null}`, "[]", "// x\n{}", `{"a":1,"a":2}`, `{"registry\u002dmirrors":["x"]}`,
		`{"registry-mirrors":["x"],"registry-mirrors":[]}`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, old []byte) {
		new, err := addMirror("f", bytes.Clone(old), fuzzURL, len(old)%2 == 0)
		if err != nil {
			return
		}
		before, after := map[string]any{}, map[string]any{}
		if len(bytes.TrimSpace(old)) > 0 {
			if err := json.Unmarshal(old, &before); err != nil {
				t.Fatalf("%q does not parse and was accepted", old)
			}
		}
		if err := json.Unmarshal(new, &after); err != nil {
			t.Fatalf("%q became %q: %v", old, new, err)
		}
		list, _ := after[mirrorsKey].([]any)
		if len(list) == 0 || bytes.Equal(old, new) == (len(list) > len(listOf(before))) {
			t.Fatalf("%q became %q", old, new)
		}
		again, err := addMirror("f", bytes.Clone(new), fuzzURL, false)
		if err != nil || !bytes.Equal(again, new) {
			t.Fatalf("a second time, %q became %q, %v", new, again, err)
		}
		delete(before, mirrorsKey)
		delete(after, mirrorsKey)
		if !reflect.DeepEqual(before, after) {
			t.Fatalf("%q became %q: something else has changed", old, new)
		}
		if _, err := removeMirror("f", bytes.Clone(new), fuzzURL); err != nil {
			t.Fatalf("%q cannot be undone: %v", new, err)
		}
	})
}

func listOf(doc map[string]any) []any {
	list, _ := doc[mirrorsKey].([]any)
	return list
}

// An addition to config.toml or hosts.toml gives valid TOML, and removing it restores the file, up
// to a line break at its end.
func FuzzTOML(f *testing.F) {
	for _, s := range []string{
		"", "version = 2", "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".registry]\nconfig_path = \"\"\n", "version = 3\r\n[a]\r\n",
		"version = 2\n# begin: meshd setup\nx = 1\n# end: meshd setup; before: y = 1\n", "server = \"a\"\n[host.a]\n", "[host]\n\"http://127.0.0.1:16\" = {}\n",
		"version = 2\na = '''\n[plugins.\"io.containerd.grpc.v1.cri\".registry]\n'''\n", "# begin: meshd setup\n", "[[host]]\n", "host.a.b = 1\n",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, old []byte) {
		for name, add := range map[string]func([]byte) ([]byte, error){
			"config.toml": func(b []byte) ([]byte, error) {
				doc, _ := decodeTOML("f", cutConfigBlock(b))
				return addConfigPath("f", b, containerdFile{doc: doc}.configPathKeys(), defaultCertsDir)
			},
			"hosts.toml": func(b []byte) ([]byte, error) {
				return host{addr: onLoopback}.addHost("f", b, hostLines(fuzzURL, host{}.capabilities()), false)
			},
			"hosts.toml, last": func(b []byte) ([]byte, error) {
				return host{addr: onLoopback}.addHost("f", b, hostLines(fuzzURL, host{}.capabilities()), true)
			},
		} {
			new, err := add(bytes.Clone(old))
			if err != nil || bytes.Equal(new, old) {
				continue
			}
			if _, err := decodeTOML("f", new); err != nil {
				t.Fatalf("%s: %q became %q: %v", name, old, new, err)
			}
			again, err := add(bytes.Clone(new))
			if err != nil || !bytes.Equal(again, new) {
				t.Fatalf("%s: a second time, %q became %q, %v", name, new, again, err)
			}
			was, had := cutBlock(old)
			rest, _ := cutBlock(new)
			if !had && string(bytes.TrimSuffix(rest, []byte("\n"))) != string(bytes.TrimSuffix(was, []byte("\n"))) {
				t.Fatalf("%s: %q became %q, and without the block %q", name, was, new, rest)
			}
		}
	})
}

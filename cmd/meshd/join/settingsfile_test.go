package join

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

const newBootstrap = "bootstrap: [10.0.0.1:65003, \"[fd00::1]:65003\"]"

func bootstrapSetting() setting {
	return setting{"bootstrap", []string{"10.0.0.1:65003", "[fd00::1]:65003"}}
}

var settingsFiles = []struct{ name, before, after string }{
	{"empty", "", "@\n"},
	{"only comments", "#bootstrap:\n#  - a:1\n", "#bootstrap:\n#  - a:1\n@\n"},
	{"no last line end", "seed: true", "seed: true\n@\n"},
	{"one line", "# Peers\nbootstrap: [a:1] # the old seed\n\n# Mine\nseed: true\n", "# Peers\n@ # the old seed\n\n# Mine\nseed: true\n"},
	{"a list", "bootstrap: # seeds\n  - a:1 # A\n  # - b:1\n  - c:1\nseed: true\n", "@ # seeds # A\n  # - b:1\nseed: true\n"},
	{"a list without indent", "seed: true\nbootstrap:\n- a:1\n# The end\n", "seed: true\n@\n# The end\n"},
	{"brackets on several lines", "'bootstrap': [\n  a:1,\n]\nseed: true\n", "@\nseed: true\n"},
	{"a deeper key of that name", "registry:\n  - host: a\n    bootstrap: b\n", "registry:\n  - host: a\n    bootstrap: b\n@\n"},
	{"indented", "  seed: true\n", "  seed: true\n  @\n"},
	{"document markers", "---\nseed: true\n...\n", "---\nseed: true\n@\n...\n"},
	{"from Windows", "\ufeffseed: true\r\n", "seed: true\r\n@\r\n"},
	{"right already", "bootstrap:\n  - 10.0.0.1:65003\n  - '[fd00::1]:65003'", "bootstrap:\n  - 10.0.0.1:65003\n  - '[fd00::1]:65003'"},
}

func TestOtherSettingsAndCommentsStay(t *testing.T) {
	for _, c := range settingsFiles {
		got, err := withSettings("meshd.yaml", []byte(c.before), []setting{bootstrapSetting()})
		if want := strings.Replace(c.after, "@", newBootstrap, 1); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v, want %q", c.name, got, err, want)
		}
	}
}

func TestUnusualLayoutIsLeftToTheUser(t *testing.T) {
	for _, text := range []string{`{"seed": true}`, "bootstrap: &all [a:1]\ntag-peers: *all\n"} {
		if _, err := withSettings("meshd.yaml", []byte(text), []setting{bootstrapSetting()}); err == nil || !strings.HasSuffix(err.Error(), newBootstrap) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestZoneStaysText(t *testing.T) {
	for zone, want := range map[string]string{"fra1": "fra1", "1": `"1"`, "null": `"null"`, "1.10": `"1.10"`, "true": `"true"`} {
		if got := (setting{"zone", zone}).String(); got != "zone: "+want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// An edit sets one value, keeps all others, and can be repeated.
func FuzzSettings(f *testing.F) {
	packaged, err := os.ReadFile("../../../deploy/meshd.yaml")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(string(packaged))
	for _, c := range settingsFiles {
		f.Add(c.before)
	}
	f.Fuzz(func(t *testing.T, before string) {
		after, err := withSetting(before, bootstrapSetting())
		if err != nil {
			return
		}
		want, _ := valuesOf(before)
		want["bootstrap"] = []any{"10.0.0.1:65003", "[fd00::1]:65003"}
		if got, err := valuesOf(after); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
		if again, err := withSetting(after, bootstrapSetting()); err != nil || again != after {
			t.Errorf("a second edit gives %q, %v", again, err)
		}
	})
}

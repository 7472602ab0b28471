package join

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

func key(b byte) p2p.SecretKey { return bytes.Repeat([]byte{b}, 32) }

func example() invitation {
	return invitation{
		Key: key(2), OlderKeyID: key(1).ID(), PeerID: "12D3KooW", Addrs: []string{"10.0.0.1:65003", "[fd00::1]:65003"},
		Trusted: []string{"dns:seeds.example"},
	}
}

func read(in io.Reader) (invitation, error) {
	text, err := readUpToInvitation(in)
	if err != nil {
		return invitation{}, err
	}
	return parseInvitation(text)
}

func TestInvitationIsReadAsPeopleCopyIt(t *testing.T) {
	line := example().line()
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(line + "\r\n")
	for name, text := range map[string]string{
		"alone":                     line,
		"with the line end of ssh":  line + "\r\n",
		"in quotes":                 "  `" + line + "`.\n",
		"after a byte-order mark":   "\ufeff" + line + "\n",
		"saved by PowerShell":       utf16,
		"with all output of invite": "Welcome to meshd1-fra.example!\nfirst$ sudo meshd invite\n" + line + "\n" + whatToDo,
	} {
		if got, err := read(strings.NewReader(text)); err != nil || !reflect.DeepEqual(got, example()) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestReadingEndsWithTheInvitation(t *testing.T) {
	in := io.MultiReader(strings.NewReader(example().line()+"\n"), iotest.ErrReader(errors.New("read too far")))
	if _, err := read(in); err != nil {
		t.Error(err)
	}
}

func TestEveryCutAndEveryTypoIsRefused(t *testing.T) {
	line := example().line()
	var wrong []string
	for i := range len(line) {
		wrong = append(wrong, line[:i], line[i+1:], line[:i]+line[i+1:])
		if i > 0 {
			wrong = append(wrong, line[:i]+"\n"+line[i:])
		}
		for _, c := range "Aa0_l" {
			if byte(c) != line[i] {
				wrong = append(wrong, line[:i]+string(c)+line[i+1:])
			}
		}
	}
	for _, text := range wrong {
		_, err := read(strings.NewReader(text))
		if err == nil {
			t.Errorf("accepted: %q", text)
		} else if strings.Contains(err.Error(), line[20:30]) {
			t.Errorf("the error quotes the invitation: %v", err)
		}
	}
}

func TestInvitationNamesOnlyKeysAndAddresses(t *testing.T) {
	for name, change := range map[string]func(*invitation){
		"no key":          func(inv *invitation) { inv.Key = nil },
		"a short key":     func(inv *invitation) { inv.Key = inv.Key[1:] },
		"no address":      func(inv *invitation) { inv.Addrs = nil },
		"a file":          func(inv *invitation) { inv.Trusted = []string{"file:/etc/hosts"} },
		"mdns":            func(inv *invitation) { inv.Addrs = []string{"mdns"} },
		"two in one":      func(inv *invitation) { inv.Addrs = []string{"a,mdns,b:1"} },
		"another setting": func(inv *invitation) { inv.Addrs = []string{"a]\nvouch:1"} },
	} {
		inv := example()
		change(&inv)
		if _, err := parseInvitation([]byte(inv.line())); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestInvitationLongerThanInvitePrintsIsRefused(t *testing.T) {
	inv := example()
	for len(inv.line()) <= maxLine {
		if _, err := read(strings.NewReader(inv.line())); err != nil {
			t.Fatalf("%d characters: %v", len(inv.line()), err)
		}
		inv.Trusted = append(inv.Trusted, "seed.example.com")
	}
	if _, err := read(strings.NewReader(inv.line())); !errors.Is(err, errTooLong) {
		t.Errorf("got %v", err)
	}
}

func TestEachAddressIsListedOnce(t *testing.T) {
	inv := invitation{Addrs: []string{"10.0.0.1:65003"}, Trusted: []string{"seed", "seed:65003", "seed:1", "/ip4/10.0.0.1/tcp/65003"}}
	got := inv.bootstrap(t.Context(), []string{"mdns", "10.0.0.1"})
	if want := []string{"mdns", "10.0.0.1", "seed", "seed:1"}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAddressGetsTheNodesPort(t *testing.T) {
	for address, want := range map[string]string{"first": "first:7003", "first:1": "first:1", "fd00::1": "[fd00::1]:7003", "[fd00::1]": "[fd00::1]:7003"} {
		if got := withPortOf("10.0.0.1:7003", address); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNewerInvitationAsksForAnUpgrade(t *testing.T) {
	line := strings.Replace(example().line(), "meshd1-", "meshd2-", 1)
	if _, err := parseInvitation([]byte(line)); !errors.Is(err, errNewer) {
		t.Errorf("got %v", err)
	}
}

func FuzzInvitation(f *testing.F) {
	f.Add(example().line())
	f.Add("meshd1-\n\xff\xfe")
	f.Fuzz(func(t *testing.T, text string) {
		inv, err := read(strings.NewReader(text))
		if err != nil {
			return
		}
		if again, err := parseInvitation([]byte(inv.line())); err != nil || again.line() != inv.line() {
			t.Errorf("got %v, %v", again, err)
		}
	})
}

//go:build linux

package release

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	pastePrompt = "and press Enter: "
	setupPrompt = "[Y/n] "
	leavePrompt = "[y/N] "
)

var invitationLine = regexp.MustCompile(`(?m)^meshd1-\S+$`)

// testJoin connects two hosts by the README's commands, and then makes mistakes on a third.
func testJoin(t *testing.T, dist string, registry *harness.Registry) {
	content, img := harness.NewImage(t, "library/debian", 13, 3*harness.MiB, 1*harness.MiB)
	tag, err := name.NewTag(registry.Addr+"/library/debian:13", name.Insecure)
	harness.Must(t, err)
	harness.Must(t, remote.Write(tag, content))
	s := newSite(t, dist, registry)
	first, second, third := s.bootHost(t, "first", 1), s.bootHost(t, "second", 2), s.bootHost(t, "third", 3)

	sentBefore := registry.Proxy.Counts().BlobBytes
	wantSent := func(t *testing.T, want int64) {
		t.Helper()
		if sent := registry.Proxy.Counts().BlobBytes - sentBefore; sent != want {
			t.Errorf("the registry has sent %d bytes, want %d", sent, want)
		}
	}
	invitation := followReadme(t, first, second)
	wantSent(t, img.Size)

	t.Run("twice", func(t *testing.T) {
		before := second.state()
		out, err := second.pipe(t, invitation+"\n", "sudo meshd join --yes")
		harness.Must(t, err)
		wantEnd(t, out, "In a mesh of 2 hosts. Docker's pulls use it.")
		second.wantState(t, before)
	})

	third.run("dpkg", "--install", "/meshd.deb")
	third.run("sh", "-c", "printf '# This disk is small.\\ncache-size: 5GiB\\n' >>/etc/meshd/meshd.yaml")
	t.Run("mistakes", func(t *testing.T) { testMistakes(t, first, third, invitation) })

	t.Run("invited by the second host", func(t *testing.T) {
		settings := third.run("cat", "/etc/meshd/meshd.yaml")
		docker := third.run("systemctl", "show", "--property", "MainPID", "docker")
		out, err := third.pipe(t, second.run("meshd", "invite"), "sudo meshd join --yes --zone fra1")
		harness.Must(t, err)
		wantEnd(t, out, "In a mesh of 3 hosts. Docker's pulls use it.")
		want := settings + "bootstrap: [10.0.0.2:65003, 10.0.0.1:65003]\nzone: fra1\n"
		if got := third.run("cat", "/etc/meshd/meshd.yaml"); got != want {
			t.Errorf("the settings are\n%s\nwant\n%s", got, want)
		}
		if third.run("systemctl", "show", "--property", "MainPID", "docker") != docker {
			t.Error("join has restarted Docker")
		}
		sentBefore = registry.Proxy.Counts().BlobBytes
		third.run("docker", "pull", "debian:13")
		wantSent(t, 0)
	})

	t.Run("Docker is stopped", func(t *testing.T) {
		harness.Must(t, third.shell("meshd setup docker --undo; systemctl stop docker docker.socket"))
		out, err := third.pipe(t, invitation, "sudo meshd join --yes")
		harness.Must(t, err)
		wantText(t, out, "Docker is not running. Once it is, run: sudo meshd setup docker")
		wantEnd(t, out, "In a mesh of 3 hosts. It is not checked whether Docker's pulls use it.")
		harness.Must(t, third.shell("test ! -e /etc/containerd/certs.d; test ! -e /etc/docker/daemon.json; systemctl start docker; meshd join --yes <<EOF\n"+invitation+"\nEOF"))
	})

	t.Run("another mesh", func(t *testing.T) { testLeaving(t, second, third) })
}

// followReadme types the commands of the README's section "Install it", and returns the invitation.
func followReadme(t *testing.T, first, second dockerHost) (invitation string) {
	readme, err := os.ReadFile("../../README.md")
	harness.Must(t, err)
	block := regexp.MustCompile("(?s)## Install it.*?```console\n(.*?)\n```").FindSubmatch(readme)
	if block == nil {
		t.Fatal("the README has no commands for the installation")
	}
	hosts := map[string][]dockerHost{"both": {first, second}, "first": {first}, "second": {second}}
	for _, h := range hosts["both"] {
		h.run("cp", "/meshd.deb", "/home/user/meshd_1.2.0_amd64.deb")
	}

	var out string
	for line := range strings.SplitSeq(string(block[1]), "\n") {
		who, command, isCommand := strings.Cut(line, "$ ")
		if !isCommand {
			wantEnd(t, out, line)
		}
		for _, h := range hosts[who] {
			out, err = h.atTerminal(t, command, map[string]string{pastePrompt: invitation, setupPrompt: ""})
			harness.Must(t, err)
			if invitation != "" && strings.Contains(out, invitation[10:40]) {
				t.Error("the terminal has shown the pasted invitation")
			}
			if invitation == "" {
				invitation = invitationLine.FindString(out)
			}
			if strings.Contains(command, "apt install") {
				wantText(t, out, "sudo meshd invite", "sudo meshd join")
			}
		}
	}
	wantText(t, out, "own zone 100 %")
	return invitation
}

// testMistakes lets a join fail in several ways. The host's files and its pulls stay as they were.
func testMistakes(t *testing.T, inviter, h dockerHost, invitation string) {
	refused := func(t *testing.T, input, line string, want ...string) {
		t.Helper()
		before := h.files()
		out, err := h.pipe(t, input, line)
		if err == nil {
			t.Errorf("%s has succeeded", line)
		}
		wantText(t, out, want...)
		if after := h.files(); after != before {
			t.Errorf("the files were\n%s\nand are\n%s", before, after)
		}
	}
	stillPulls := func() {
		h.run("meshd", "status")
		h.run("docker", "pull", "app")
		h.run("docker", "rmi", "app")
	}

	t.Run("cut invitation", func(t *testing.T) {
		before := h.state()
		refused(t, invitation[:len(invitation)-1]+"\n", "sudo meshd join --yes", "cut or mistyped")
		h.wantState(t, before)
	})
	t.Run("no sudo", func(t *testing.T) {
		refused(t, invitation, "meshd join --yes", "run this command with sudo")
		refused(t, "", "meshd invite", "run this command with sudo")
	})
	t.Run("typo in the settings", func(t *testing.T) {
		harness.Must(t, h.shell("echo 'boostrap: [first]' >>/etc/meshd/meshd.yaml; ! systemctl restart meshd"))
		for _, command := range []string{"join --yes", "invite", "doctor", "status"} {
			refused(t, invitation, "sudo meshd "+command, `unknown key "boostrap"`)
		}
		harness.Must(t, h.shell("sed -i /^boostrap/d /etc/meshd/meshd.yaml; systemctl restart meshd"))
	})
	t.Run("control port closed", func(t *testing.T) {
		defer inviter.closePort(t, 65003)()
		refused(t, invitation, "sudo meshd join --yes", "let TCP port 65003 through", "has not joined")
		stillPulls()
	})
	t.Run("terminal closed", func(t *testing.T) {
		defer inviter.closePort(t, 65003)()
		hangUp := `exec 3<&0; meshd join <&3 & until grep -q ^bootstrap /etc/meshd/meshd.yaml; do sleep 0.1; done; kill -HUP $!; wait $!`
		refused(t, invitation, "sudo sh -c '"+hangUp+"'", "interrupted")
		stillPulls()
	})
	t.Run("wrong key", func(t *testing.T) {
		ofAnotherMesh := h.otherInvitation(t, "10.0.0.1:65003")
		refused(t, ofAnotherMesh, "sudo meshd join --yes", "10.0.0.1:65003 does not have the key", "has not joined")
		stillPulls()
	})
	for _, closed := range []dockerHost{inviter, h} {
		t.Run("data port closed on "+closed.name, func(t *testing.T) {
			defer closed.closePort(t, 65004)()
			out, err := h.pipe(t, invitation, "sudo meshd join --yes")
			if err == nil {
				t.Error("join has succeeded")
			}
			wantText(t, out, "open TCP port 65004", "a port is closed")
			harness.Must(t, h.shell("test ! -e /etc/docker/daemon.json"))
			stillPulls()
		})
	}
	h.run("sed", "-i", "/^bootstrap:/d", "/etc/meshd/meshd.yaml")
}

// testLeaving moves a host to a new mesh, which another host has founded.
func testLeaving(t *testing.T, founder, h dockerHost) {
	harness.Must(t, founder.shell("sed -i /^bootstrap:/d /etc/meshd/meshd.yaml; meshd key new >/etc/meshd/mesh.key; systemctl restart meshd"))
	invitation := invitationLine.FindString(founder.run("meshd", "invite"))
	oldKey := h.run("cat", "/etc/meshd/mesh.key")
	backup := "/etc/meshd/mesh.key." + strings.TrimSpace(h.run("meshd", "key", "show", "/etc/meshd/mesh.key")) + ".bak"

	before := h.state()
	out, err := h.pipe(t, invitation, "sudo meshd join --yes")
	if err == nil || !strings.Contains(out, "--leave") {
		t.Errorf("without a terminal: %v", err)
	}
	out, err = h.atTerminal(t, "sudo meshd join", map[string]string{pastePrompt: invitation, leavePrompt: ""})
	if err == nil || !strings.Contains(out, leavePrompt) {
		t.Errorf("with Enter alone: %v", err)
	}
	h.wantState(t, before)

	// The invitation comes through a pipe, and the answer from the terminal.
	out, err = h.atTerminal(t, "echo "+invitation+" | sudo meshd join", map[string]string{leavePrompt: "y"})
	harness.Must(t, err)
	wantEnd(t, out, "In a mesh of 2 hosts. Docker's pulls use it.")
	if got := h.run("sh", "-c", "stat -c '%U %a' "+backup+"; cat "+backup); got != "root 600\n"+oldKey {
		t.Errorf("the backup is not the old key, for root alone: it begins with %.9q", got)
	}
	if peers := h.run("meshd", "peers"); strings.Contains(peers, "first") {
		t.Errorf("the node remembers its old mesh:\n%s", peers)
	}

	h.run("dpkg", "--purge", "meshd")
	if left, _ := filepath.Glob(filepath.Join(h.root, "etc/meshd/*")); len(left) > 0 {
		t.Errorf("the package leaves %v", left)
	}
}

// otherInvitation returns an invitation with an address, and a key that no host of the site has.
func (h dockerHost) otherInvitation(t *testing.T, address string) string {
	harness.Must(t, h.shell("meshd key new >/tmp/other.key; systemd-run --unit other --property Type=notify meshd run --data-dir /tmp/other "+
		"--mesh-key /tmp/other.key --admin-addr unix:/tmp/other.sock --mirror-addr 127.0.0.1:0 --p2p-addr 127.0.0.1:0 --data-addr 127.0.0.1:0"))
	defer h.run("systemctl", "stop", "other")
	return h.run("meshd", "invite", "--admin-addr", "unix:/tmp/other.sock", "--data-dir", "/tmp/other", "--address", address)
}

// files describes the settings of meshd and Docker.
func (h dockerHost) files() string {
	return h.run("find", "/etc/meshd", "/etc/docker", "-type", "f", "-printf", "%u %m ", "-exec", "sha256sum", "{}", ";")
}

// state is files, and the processes of both services.
func (h dockerHost) state() string {
	return h.files() + h.run("systemctl", "show", "--property", "MainPID", "meshd", "docker")
}

func (h dockerHost) wantState(t *testing.T, before string) {
	t.Helper()
	if after := h.state(); after != before {
		t.Errorf("host %s had\n%s\nand has\n%s", h.name, before, after)
	}
}

func wantText(t *testing.T, out string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(out, text) {
			t.Errorf("the output lacks %q", text)
		}
	}
}

func wantEnd(t *testing.T, out, line string) {
	t.Helper()
	if !strings.HasSuffix(out, "\n"+line+"\n") {
		t.Errorf("the output does not end with %q", line)
	}
}

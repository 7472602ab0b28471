//go:build linux

package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshd-project/meshd/e2e/harness"
)

// ann is an ordinary user. She may use sudo.
const (
	ann           = "ann"
	annsID        = "1234"
	annsHome      = "/run/ann"
	annsBin       = annsHome + "/bin"
	annsSettings  = annsHome + "/.config/containers"
	annsRuntime   = "/run/user/" + annsID
	ranAsRootFile = "/run/ran-as-root" // only root may write it
)

// asAnn and a command make a line for root's shell that runs the command in ann's session.
const asAnn = "setpriv --reuid ann --regid ann --clear-groups env -C " + annsHome +
	" HOME=" + annsHome + " USER=ann XDG_RUNTIME_DIR=" + annsRuntime + " "

// withSudo makes the rest of a line run meshd as a sudo without secure_path would.
const withSudo = "meshd() { SUDO_USER=ann SUDO_UID=" + annsID + " SUDO_GID=" + annsID +
	" PATH=" + annsBin + ":$PATH " + binDir + `/meshd "$@"; }; `

// addAnn adds the user, with a session and with programs of her own.
func (m *machine) addAnn() {
	m.run(`sed -i '/^ann:/d; /:x:%[1]s:/d' /etc/passwd /etc/group
		echo ann:x:%[1]s:%[1]s::%[2]s:/bin/sh >>/etc/passwd; echo ann:x:%[1]s: >>/etc/group
		echo ann:200000:65536 | tee /etc/subuid >/etc/subgid
		mkdir -p %[2]s %[3]s; chmod 700 %[2]s %[3]s; chown ann: %[3]s; chmod 1777 /dev/shm`, annsID, annsHome, annsRuntime)
	m.openPrograms()
	m.addAnnsPrograms()
}

// openPrograms lets ann run the programs in the module's bin, also if that is below a closed
// folder such as /root. An empty folder then takes the place of the closed one.
func (m *machine) openPrograms() {
	bin, err := filepath.Abs("../../bin")
	harness.Must(m.t, err)
	closed := ""
	for dir := filepath.Dir(bin); dir != "/"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode()&0o001 == 0 {
			closed = dir
		}
	}
	if closed != "" {
		m.run(`mkdir /run/programs; mount -n --rbind %[1]s /run/programs
			mount -n -t tmpfs -o mode=755 tmpfs %[2]s
			mkdir -p %[1]s; mount -n --rbind /run/programs %[1]s`, bin, closed)
	}
}

// wrapper stands in front of the system's program. It leaves a note if it has root's rights.
const wrapper = `#!/bin/sh
[ ! -w %[1]s ] || echo "$0 $*" >>%[1]s
PATH=$(echo "$PATH" | sed 's|%[2]s:||g') exec "${0##*/}" "$@"
`

// addAnnsPrograms gives ann her own version of each program that meshd may run.
func (m *machine) addAnnsPrograms() {
	m.write(ranAsRootFile, "")
	for name := range strings.FieldsSeq("docker dockerd containerd ctr nerdctl podman runc systemctl getent") {
		if _, err := m.try("command -v %s", name); err == nil {
			m.write(annsBin+"/"+name, fmt.Sprintf(wrapper, ranAsRootFile, annsBin))
		}
	}
	m.run("chmod +x %s/*; chown -R ann: %s", annsBin, annsHome)
}

// ranAsRoot returns the command lines with which root has run ann's programs.
func (m *machine) ranAsRoot() string { return m.run("cat %s", ranAsRootFile) }

// configureAnnsPodman gives ann a registries.conf, which replaces the system's. The host's cache
// and its registry without TLS are named only there.
func (m *machine) configureAnnsPodman() {
	const searchList = "unqualified-search-registries = [\"docker.io\"]\n"
	m.write(annsSettings+"/registries.conf", searchList+m.host.registriesConf())
	m.write(annsSettings+"/storage.conf", "[storage]\ndriver = 'vfs'\n")
	m.write(annsSettings+"/containers.conf", containersConf(annsRuntime))
	if m.host.generation == harness.Current { // it reads only the user's settings
		m.run("ln -s /etc/containers/policy.json /etc/containers/certs.d %s", annsSettings)
	}
	m.run("chown -hR ann: %s", annsHome)
}

//go:build linux

package hosts

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// service is a daemon as systemd would run it.
type service struct {
	*harness.Process
	name, command string
	socket        string   // on which it listens, or ""
	probe         string   // a command that returns when the daemon is ready, or ""
	env           []string // from its drop-in files, as of the last daemon-reload
}

// systemctl only queues its jobs. runJobs does them.
const systemctl = `#!/bin/sh
case $1 in
restart | reload | daemon-reload) echo "$*" >>/run/jobs ;;
*) exit 1 ;;
esac
`

func (m *machine) installSystemctl() {
	m.write(binDir+"/systemctl", systemctl)
	m.run("chmod +x %s/systemctl; touch /run/jobs", binDir)
}

// runJobs does what systemctl was asked to do since the last call.
func (m *machine) runJobs() {
	m.t.Helper()
	for job := range strings.Lines(m.run("cat /run/jobs; : >/run/jobs")) {
		verb, name, _ := strings.Cut(strings.TrimSpace(job), " ")
		switch s := m.services[name]; {
		case verb == "daemon-reload":
			for _, s := range m.services {
				m.loadUnit(s)
			}
		case s == nil:
			m.t.Fatalf("no such service: systemctl %s", job)
		case verb == "restart":
			harness.Must(m.t, s.Terminate(m.t, time.Minute))
			m.launch(s)
		default: // only dockerd can reload
			logged := len(s.Output())
			harness.Must(m.t, s.Cmd.Process.Signal(syscall.SIGHUP))
			awaitLog(m.t, s.Process, logged, "Reloaded configuration")
		}
	}
}

// enable adds a service to the machine and starts it.
func (m *machine) enable(s *service) {
	m.t.Helper()
	m.services[s.name] = s
	m.loadUnit(s)
	m.launch(s)
}

func dropInDir(service string) string { return "/etc/systemd/system/" + service + ".service.d" }

// loadUnit reads the Environment lines of a service. Their values may not contain spaces.
func (m *machine) loadUnit(s *service) {
	s.env = nil
	files, err := filepath.Glob(m.file(dropInDir(s.name)) + "/*.conf")
	harness.Must(m.t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		harness.Must(m.t, err)
		for line := range strings.Lines(string(text)) {
			if values, found := strings.CutPrefix(line, "Environment="); found {
				s.env = append(s.env, strings.Fields(strings.ReplaceAll(values, `"`, ""))...)
			}
		}
	}
}

func (m *machine) launch(s *service) {
	m.t.Helper()
	s.Process = harness.StartProcess(m.t, s.name+"-"+m.ip, m.command("exec "+s.command, s.env))
	if s.socket != "" {
		s.WaitForSocket(m.t, m.file(s.socket))
	}
	if s.probe != "" {
		m.run("%s", s.probe)
	}
}

// awaitLog waits until the log of a process has a text after an offset.
func awaitLog(t *testing.T, p *harness.Process, offset int, text string) {
	t.Helper()
	p.WaitFor(t, text, time.Minute, func() error {
		if !strings.Contains(p.Output()[offset:], text) {
			return errors.New("not logged")
		}
		return nil
	})
}

package unit

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/node/config"
)

const (
	checkTimeout = 10 * time.Second
	exitInvalid  = 2 // of `meshd run --check`: a setting is invalid
)

// Result says whether the service can start. If both fields are empty, it can.
type Result struct {
	Fault     string // why it cannot start, on one line
	Unchecked string // why that is not known
}

// needsSudo is the result for a user who cannot act as the service's user.
var needsSudo = Result{Unchecked: "only root can check the service's key and files: run this command with sudo"}

// Check runs `meshd run --check` with the settings of the service. Root runs it as the service's
// user, because a file with the wrong owner shows only then. Other users find only invalid settings.
func (s Service) Check(ctx context.Context) Result {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, ownProgram())
	cmd.Args = slices.Concat([]string{"meshd", "run", "--check"}, s.Args, s.firstStartArgs())
	cmd.Env = append([]string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}, s.Env...)
	cmd.Dir = "/"
	account := s.account()
	if s.NeedsOtherUser() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: account}
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	err := cmd.Run()
	_, message, hasMessage := strings.Cut("\n"+stderr.String(), "\nmeshd: ") // log lines may come first
	if err != nil && !hasMessage {
		return Result{Unchecked: "the check has failed to run: " + err.Error()}
	}
	fault := s.faultIn(message)
	hasItsRights := os.Geteuid() == 0 || os.Geteuid() == int(account.Uid)
	isInvalid := cmd.ProcessState.ExitCode() == exitInvalid && !strings.Contains(fault, syscall.EACCES.Error())
	if hasItsRights || isInvalid {
		return Result{Fault: fault}
	}
	return needsSudo
}

// faultIn returns the error message of a check on one line. It leaves out the ports that are in use
// while systemd holds them, because the service gets those back.
func (s Service) faultIn(message string) string {
	lines := strings.Split(strings.TrimSpace(message), "\n")
	if s.HoldsSockets {
		lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, syscall.EADDRINUSE.Error()) })
	}
	return strings.Join(lines, "; ")
}

// NeedsOtherUser reports whether this process is root's and the service is not, so that only Check
// sees the files as the service does.
func (s Service) NeedsOtherUser() bool { return os.Geteuid() == 0 && s.account().Uid != 0 }

// account returns the user and groups of the service. It returns root's if the user does not exist.
func (s Service) account() *syscall.Credential {
	u, err := user.Lookup(s.User)
	if err != nil {
		if u, err = user.LookupId(s.User); err != nil {
			return &syscall.Credential{}
		}
	}
	groups, _ := u.GroupIds() // after an error, the main group alone counts
	for _, name := range s.Groups {
		if g, err := user.LookupGroup(name); err == nil {
			groups = append(groups, g.Gid)
		}
	}
	account := &syscall.Credential{Uid: number(u.Uid), Gid: number(u.Gid)}
	for _, id := range groups {
		account.Groups = append(account.Groups, number(id))
	}
	return account
}

func number(id string) uint32 {
	n, _ := strconv.ParseUint(id, 10, 32) // ids are numbers on Unix
	return uint32(n)
}

// firstStartArgs returns the flags for a check before the service's first start. systemd has not
// made the data directory yet, so the flags name one that the service's user could make. The check
// does not make it.
func (s Service) firstStartArgs() []string {
	dir := s.Setting("data-dir")
	if _, err := os.Stat(dir); dir != config.ServiceDataDir || !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return []string{"--data-dir", filepath.Join("/tmp", "meshd-"+rand.Text())}
}

// ownProgram returns a path of this program. That in /proc also works for a user who may not enter
// the program's directory.
func ownProgram() string {
	const inProc = "/proc/self/exe"
	if _, err := os.Stat(inProc); err == nil {
		return inProc
	}
	path, _ := os.Executable() // after an error, running "" fails
	return path
}

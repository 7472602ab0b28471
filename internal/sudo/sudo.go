// Package sudo decides which programs run as root, and which as the user who has called sudo.
//
// sudo may leave root with the PATH and the settings of that user. The user's programs must not run
// as root: not directly, and not as a plugin or a credential helper.
package sudo

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const getentTimeout = 3 * time.Second

// Caller is the user who has run this program with sudo.
type Caller struct {
	user.User
	uid, gid uint32
}

// FindCaller returns the caller. ok is false unless another user has become root by sudo.
func FindCaller() (c Caller, ok bool) {
	uid, ok := callersID()
	if !ok {
		return c, false
	}
	account, err := user.LookupId(fmt.Sprint(uid))
	if err != nil { // a build without cgo does not know the users of a directory service
		account = lookUpWithGetent(uid)
	}
	gid, err := strconv.ParseUint(account.Gid, 10, 32)
	return Caller{*account, uid, uint32(gid)}, err == nil
}

func callersID() (uid uint32, ok bool) {
	n, _ := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32)
	return uint32(n), n != 0 && os.Geteuid() == 0
}

func lookUpWithGetent(uid uint32) *user.User {
	ctx, cancel := context.WithTimeout(context.Background(), getentTimeout)
	defer cancel()
	entry, _ := Command(ctx, "getent", "passwd", fmt.Sprint(uid)).Output()
	fields := strings.Split(string(entry), ":")
	if len(fields) < 6 {
		return &user.User{}
	}
	return &user.User{Username: fields[0], Uid: fields[2], Gid: fields[3], HomeDir: fields[5]}
}

// RuntimeDir returns the caller's XDG_RUNTIME_DIR, which sudo does not pass on.
func (c Caller) RuntimeDir() string { return "/run/user/" + c.Uid }

// Session returns the variables by which the caller's clients find their rootless daemons.
func (c Caller) Session() (env []string) {
	if _, err := os.Stat(c.RuntimeDir()); err == nil {
		env = append(env, "XDG_RUNTIME_DIR="+c.RuntimeDir())
	}
	if _, err := os.Stat(c.RuntimeDir() + "/docker.sock"); err == nil {
		env = append(env, "DOCKER_HOST=unix://"+c.RuntimeDir()+"/docker.sock")
	}
	return env
}

// Command returns a command that runs as the caller. It gets nothing of root's environment but the
// PATH and the proxies.
func (c Caller) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = time.Second
	cmd.Dir = "/"
	path := strings.Join([]string{c.HomeDir + "/.local/bin", c.HomeDir + "/bin", os.Getenv("PATH")}, ":")
	cmd.Env = append(c.Session(), "PATH="+path, "HOME="+c.HomeDir, "USER="+c.Username)
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasSuffix(strings.ToLower(name), "_proxy") {
			cmd.Env = append(cmd.Env, entry)
		}
	}
	credential := &syscall.Credential{Uid: c.uid, Gid: c.gid}
	groups, _ := c.GroupIds() // without them, the caller may do less
	for _, group := range groups {
		if gid, err := strconv.ParseUint(group, 10, 32); err == nil {
			credential.Groups = append(credential.Groups, uint32(gid))
		}
	}
	// In a session of its own, the process cannot type into root's terminal.
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credential, Setsid: true}
	return cmd
}

// Command is like exec.CommandContext. Under sudo, it passes over the programs, folders and
// settings that belong to the caller.
func Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	path, err := LookPath(program)
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Err = err
	cmd.WaitDelay = time.Second
	cmd.Env = os.Environ()
	if _, underSudo := callersID(); !underSudo {
		return cmd
	}
	cmd.Env = slices.DeleteFunc(cmd.Env, func(entry string) bool {
		_, value, _ := strings.Cut(entry, "=")
		return filepath.IsAbs(value) && IsCallers(value)
	})
	cmd.Env = append(cmd.Env, "PATH="+strings.Join(searchPath(), ":"))
	if root, err := user.LookupId("0"); err == nil && os.Getenv("HOME") != "" && IsCallers(os.Getenv("HOME")) {
		cmd.Env = append(cmd.Env, "HOME="+root.HomeDir)
	}
	return cmd
}

// LookPath is like exec.LookPath. Under sudo, it finds no program that the caller could change.
func LookPath(program string) (string, error) {
	for _, dir := range searchPath() {
		if path, err := exec.LookPath(filepath.Join(dir, program)); err == nil && !IsCallers(path) {
			return path, nil
		}
	}
	return program, &exec.Error{Name: program, Err: exec.ErrNotFound}
}

func searchPath() []string {
	return slices.DeleteFunc(filepath.SplitList(os.Getenv("PATH")), func(dir string) bool {
		return !filepath.IsAbs(dir) || IsCallers(dir)
	})
}

// IsCallers reports whether the caller owns a file, its target, or a folder above one of them.
func IsCallers(path string) bool {
	uid, underSudo := callersID()
	if !underSudo {
		return false
	}
	path, _ = filepath.Abs(path)
	target, _ := filepath.EvalSymlinks(path)
	for _, p := range []string{path, target} {
		for ; filepath.IsAbs(p) && p != "/"; p = filepath.Dir(p) {
			if info, err := os.Stat(p); err == nil && info.Sys().(*syscall.Stat_t).Uid == uid {
				return true
			}
		}
	}
	return false
}

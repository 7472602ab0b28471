package dockerconfig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"syscall"
	"time"

	"github.com/docker/docker-credential-helpers/client"
	"github.com/docker/docker-credential-helpers/credentials"
	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/meshd-project/meshd/internal/sudo"
)

// HelperTimeout is how long a credential helper may take.
const HelperTimeout = 10 * time.Second

// ErrHelperTimeout means that a credential helper was stopped after HelperTimeout.
var ErrHelperTimeout = fmt.Errorf("the credential helper has not responded within %v: repair it, or use a file with USER:PASSWORD", HelperTimeout)

var errHelperFailed = errors.New("its credential helper failed")

// identityTokenUser is the user name with which a helper says that the secret is an identity token.
const identityTokenUser = "<token>"

// askHelper runs the credential helper that the file config names. When ctx ends, it kills the
// helper and the programs that the helper has started.
func askHelper(ctx context.Context, config, helper, key string) (authn.AuthConfig, error) {
	found, err := client.Get(func(args ...string) client.Program {
		cmd := exec.CommandContext(ctx, "docker-credential-"+helper, args...)
		cmd.Stderr = os.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		cmd.WaitDelay = time.Second
		dropSudo(cmd, config)
		return program{cmd}
	}, key)
	switch {
	case credentials.IsErrCredentialsNotFound(err):
		return authn.AuthConfig{}, nil
	case err != nil && ctx.Err() != nil:
		return authn.AuthConfig{}, context.Cause(ctx)
	case err != nil:
		return authn.AuthConfig{}, errHelperFailed // err quotes the output, which may have a secret
	case found.Username == identityTokenUser:
		return authn.AuthConfig{IdentityToken: found.Secret}, nil
	}
	return authn.AuthConfig{Username: found.Username, Password: found.Secret}, nil
}

// program is a command as client.Get takes it.
type program struct{ *exec.Cmd }

func (p program) Input(r io.Reader) { p.Stdin = r }

// Output ignores that an agent which the helper has started keeps the output open.
func (p program) Output() ([]byte, error) {
	out, err := p.Cmd.Output()
	if errors.Is(err, exec.ErrWaitDelay) {
		return out, nil
	}
	return out, err
}

// dropSudo makes a helper run as the user who has called sudo, if the program or the file config
// belongs to that user.
func dropSudo(cmd *exec.Cmd, config string) {
	id := os.Getenv("SUDO_UID")
	uid, _ := strconv.ParseUint(id, 10, 32) // 0 without sudo
	if !sudo.IsCallers(config) && !sudo.IsCallers(cmd.Path) {
		return
	}
	gid, err := strconv.ParseUint(os.Getenv("SUDO_GID"), 10, 32)
	if err != nil {
		gid = uid
	}
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR=/run/user/"+id)
	if u, err := user.LookupId(id); err == nil {
		cmd.Env = append(cmd.Env, "HOME="+u.HomeDir, "USER="+u.Username, "LOGNAME="+u.Username)
	}
}

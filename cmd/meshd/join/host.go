package join

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	osuser "os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/unit"
	"github.com/meshd-project/meshd/internal/sudo"
	"github.com/meshd-project/meshd/node/config"
)

// ReadSettings returns the settings that `meshd run` has with some flags.
type ReadSettings func(flags []string) (config.Config, error)

// host says where the node of this host has its files, and how it is started.
type host struct {
	configFile, keyFile string
	settings            config.Config // as the files are now
	service             *service      // nil unless systemd starts a node with these files
}

// findHost returns the host with the files that the flags name, or else those of the service.
func findHost(ctx context.Context, configFile, keyFile string, read ReadSettings) (h host, err error) {
	installed, _ := unit.Installed(ctx)
	h.configFile, err = filepath.Abs(cmp.Or(configFile, installed.Setting("config"), config.ServiceFile))
	if err != nil {
		return h, err
	}
	serviceReadsIt := installed.Setting("config") == h.configFile
	lacksRoot := serviceReadsIt && os.Geteuid() != 0
	if lacksRoot || !cli.MayWriteIn(filepath.Dir(h.configFile)) {
		return h, fmt.Errorf("run this command with sudo: it changes %s", filepath.Dir(h.configFile))
	}

	if configFile == "" && unit.IsMasked(ctx) {
		return h, errors.New("the service is masked. First run: sudo systemctl unmask meshd")
	}

	var flags []string
	if serviceReadsIt {
		if installed.Setting("bootstrap") != "" {
			return h, errors.New("the service sets bootstrap by a flag or a variable, which would override the file. Remove that first: sudo systemctl edit meshd")
		}
		flags = flagsForJoin(installed)
	}
	if _, err := os.Stat(h.configFile); err == nil {
		flags = append(flags, "--config", h.configFile)
	}
	if h.settings, err = read(flags); err != nil {
		return h, cli.Usagef("%w", err)
	}
	beside := filepath.Join(filepath.Dir(h.configFile), filepath.Base(config.ServiceMeshKey))
	h.keyFile, err = filepath.Abs(cmp.Or(keyFile, h.settings.P2P.MeshKey, beside))
	if serviceReadsIt && h.settings.P2P.MeshKey == h.keyFile {
		h.service = &service{user: installed.User}
	}
	return h, err
}

// peersFile is where the node remembers the members of its mesh.
func (h host) peersFile() string { return filepath.Join(h.settings.DataDir, config.PeersFile) }

// keyOwner returns who has to own the key: the user of the service, or else the present owner.
func (h host) keyOwner() owner {
	if h.service == nil {
		return ownerOf(h.keyFile)
	}
	account, err := osuser.Lookup(h.service.user)
	if err != nil {
		return ownerOf(h.keyFile)
	}
	uid, _ := strconv.Atoi(account.Uid)
	gid, _ := strconv.Atoi(account.Gid)
	return owner{uid, gid}
}

// startCommand returns the command that starts the node without systemd.
func (h host) startCommand() string {
	words := []string{"meshd", "run", "--config", h.configFile, "--data-dir", h.settings.DataDir, "--mesh-key", h.keyFile}
	if uid := ownerOf(h.keyFile).uid; uid != os.Geteuid() {
		if account, err := osuser.LookupId(strconv.Itoa(uid)); err == nil {
			words = append([]string{"runuser", "-u", account.Username, "--"}, words...)
		}
	}
	if _, underSudo := sudo.FindCaller(); underSudo {
		words = append([]string{"sudo"}, words...)
	}
	return cli.ShellLine(words...)
}

// owner is the user and the group of a file.
type owner struct{ uid, gid int }

func thisUser() owner { return owner{os.Geteuid(), os.Getegid()} }

// ownerOf returns the owner of a file, or this user if there is no such file.
func ownerOf(file string) owner {
	info, err := os.Stat(file)
	if err != nil {
		return thisUser()
	}
	return ownerIn(info)
}

func ownerIn(info fs.FileInfo) owner {
	stat := info.Sys().(*syscall.Stat_t)
	return owner{int(stat.Uid), int(stat.Gid)}
}

// flagsForJoin returns the settings of the service that say where the node and its files are. It
// leaves out the other settings, because they may have variables that only systemd can expand.
func flagsForJoin(s unit.Service) (flags []string) {
	for _, name := range []string{"mesh-key", "data-dir", "admin-addr", "admin-token-file"} {
		if value := s.Setting(name); value != "" {
			flags = append(flags, "--"+name, value)
		}
	}
	return flags
}

// service is the systemd unit meshd.service.
type service struct{ user string }

// do runs systemctl with a verb, such as restart.
func (s service) do(ctx context.Context, verb string) error {
	return runQuietly(ctx, "systemctl", verb, "meshd.service")
}

// runQuietly runs a program. Its output is only shown in the error.
func runQuietly(ctx context.Context, program string, args ...string) error {
	out, err := sudo.Command(ctx, program, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

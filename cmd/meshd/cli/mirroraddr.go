package cli

import (
	"context"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/meshd-project/meshd/internal/mirroraddr"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/node/config"
)

// IsMirrorChosen reports whether a value of --mirror-addr is an address for clients. One such as
// 0.0.0.0:65001 only repeats the node's setting, and leaves the choice between its ports open.
func IsMirrorChosen(flag string) bool {
	namesHost := flag == mirroraddr.Plain || strings.HasPrefix(flag, "localhost:")
	return flag != "" && (namesHost || mirroraddr.PrivilegedFor(flag) == "")
}

// FindMirror returns the address to which a command may send passwords: that of --mirror-addr, or
// else the default address of this host's node. dataDir is the value of --data-dir.
func FindMirror(ctx context.Context, flag, dataDir string) string {
	if IsMirrorChosen(flag) {
		return flag
	}
	return mirroraddr.Find(ctx, func() bool { return holdsPlainPort(ownersOfNodes(dataDir)) })
}

// FindMirrorForSetup is like FindMirror without the flag. If no data directory shows who runs the
// node, it takes any user's node for the one that the operator means.
func FindMirrorForSetup(ctx context.Context, dataDir string) string {
	owners := ownersOfNodes(dataDir)
	return mirroraddr.Find(ctx, func() bool { return len(owners) == 0 || holdsPlainPort(owners) })
}

// ownersOfNodes returns the owners of dataDir and of the service's data directory, if these exist.
func ownersOfNodes(dataDir string) (uids []int) {
	for _, dir := range []string{dataDir, config.ServiceDataDir} {
		if info, err := os.Stat(dir); err == nil {
			uids = append(uids, int(info.Sys().(*syscall.Stat_t).Uid))
		}
	}
	return uids
}

// holdsPlainPort reports whether the plain port belongs to one of the users, to root, to this user
// or to the one who has run sudo.
func holdsPlainPort(users []int) bool {
	if runtime.GOOS != "linux" {
		return true // nothing shows the owner, and any user may listen on any port
	}
	caller, _ := strconv.Atoi(os.Getenv("SUDO_UID"))
	users = append(users, 0, os.Geteuid(), caller)
	holders := sockets.Owners(mirroraddr.Plain)
	return len(holders) > 0 && !slices.ContainsFunc(holders, func(uid int) bool { return !slices.Contains(users, uid) })
}

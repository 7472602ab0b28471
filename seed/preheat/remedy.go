package preheat

import (
	"fmt"
	"strings"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/seed/internal/crashes"
	"github.com/meshd-project/meshd/seed/unpack"
)

// remedies says what to do about each cause. The first row that matches counts.
var remedies = []struct {
	cause error
	do    string
}{
	{ErrUnlisted, "run `sudo meshd setup registry HOST` on the node's host, add the registry to its --registry, or stop keeping the image there"},
	{errCredentials, "repair the file or the credential helper that credentials= names in the node's --registry"},
	{ErrDenied, "give the node credentials of its own that may read the image: add NAME=URL,credentials=FILE to its --registry"},
	{ErrUnknown, "check the name and the node's credentials; if the image was deleted, push it again or stop keeping it"},
	{ErrPlatform, "keep the image again, with a --platform that it has"},
	{unpack.ErrNoRoom, "free some space on the runtime's disk, or lower the node's --min-free"},
	{ErrNoRoom, "raise the node's --cache-size, free some disk space, or unpin or unkeep other images"},
	{ErrNotStored, "make the node's --data-dir writable, or free some space there"},
	{ErrNotInScope, "keep the image with a --scope that has nodes; `meshd peers` lists seeds and zones"},
	{crashes.ErrTooMany, "read the node's log, then keep the image again; for --preheat-image, restart the node"},
	{ErrUnpack, "check the node's --runtime-socket, and that its runtime can pull the image"},
}

// howToAllow returns the remedy for ErrUnlisted. where names the host of the node.
func howToAllow(registry, where string) string {
	return fmt.Sprintf("run `%s` %s, or add %[3]s=https://%[3]s to the node's --registry", clientsetup.AllowCommand(registry), where, registry)
}

// Remedy takes a node's reason for not keeping an image, and returns what to do and the cause.
// Neither result names the image. The cause is nil if it is not a known one. Remedy compares text,
// because nodes send each other their reasons as text.
func Remedy(reason string) (do string, cause error) {
	for _, r := range remedies {
		if strings.Contains(reason, r.cause.Error()) {
			return r.do, r.cause
		}
	}
	return "check that the node runs and reaches its peers and the registry; its log has the details", nil
}

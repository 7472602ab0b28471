package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/internal/mirroraddr"
)

// passwordMemory is how long the doctor warns after an ExposedPassword.
const passwordMemory = 24 * time.Hour

// ExposedPassword says where and when a client sent a password to a port that any user of the host
// can take while the node is stopped.
type ExposedPassword struct {
	Addr string
	Time time.Time
}

// checkPasswords warns if a client still sends passwords to such a port.
func (n *Node) checkPasswords(context.Context) []Check {
	if n.LastExposedPassword == nil {
		return nil
	}
	last := n.LastExposedPassword()
	if last == nil || time.Since(last.Time) > passwordMemory {
		return nil
	}
	found := fmt.Sprintf("a client sent a password to %s at %s. While meshd is stopped, any user of this host can listen there and get it",
		last.Addr, last.Time.Local().Format(time.DateTime))
	do := "run `sudo meshd setup move`, and use " + mirroraddr.Privileged + " in the settings and image names that you have written by hand"
	switch {
	case last.Addr == mirroraddr.Privileged:
		do = "raise the sysctl net.ipv4.ip_unprivileged_port_start above " + mirroraddr.PrivilegedPort
	case n.PrivilegedAddr == "":
		do = "let meshd listen on " + mirroraddr.Privileged + ", which needs root or CAP_NET_BIND_SERVICE and a free port. Then " + do
	}
	return one(Warn, "passwords", found, do)
}

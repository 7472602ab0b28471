package node

import "github.com/meshd-project/meshd/node/systemd"

// States that systemd knows of a service with Type=notify, see sd_notify(3).
const (
	systemdReady    = "READY=1"
	systemdStopping = "STOPPING=1"
)

// notifySystemd tells the state of this process to systemd, if systemd has asked for it by
// NOTIFY_SOCKET. An error is only logged, because the node works without it.
func notifySystemd(state string) {
	err := systemd.Notify(state)
	if err != nil {
		log.Warnw("cannot notify systemd", "state", state, "err", err)
	}
}

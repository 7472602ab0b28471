package networks

import (
	"testing"
)

func TestDoctorPassesWithIPv6SwitchedOff(t *testing.T) {
	l := newLab(t)
	first, second := l.host("first", "10.9.0.1"), l.host("second", "10.9.0.2")
	second.sh("f=/proc/sys/net/ipv6/conf/all/disable_ipv6; [ ! -e $f ] || echo 1 >$f")
	waitConnected(first.start("--seed"), second.join())
	second.waitUntilSays("doctor", "ok ports listening on")
}

package netsim

import (
	"strconv"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// journal has the records that a host has written in the current window of virtual time, for the
// recorder to collect. Each record is a JSON object on a line of its own.
type journal struct {
	names [][]byte // of the nodes, as JSON
	buf   []byte
}

func (l *journal) key(key string) {
	if l.buf[len(l.buf)-1] != '{' {
		l.buf = append(l.buf, ',')
	}
	l.buf = append(append(append(l.buf, '"'), key...), `":`...)
}

// text adds a field with a string as its value. It does not escape the value, which is a constant
// or hexadecimal.
func (l *journal) text(key, value string) {
	l.key(key)
	l.buf = append(append(append(l.buf, '"'), value...), '"')
}

// name adds a field with the name of a node as its value.
func (l *journal) name(key string, node int32) {
	l.key(key)
	l.buf = append(l.buf, l.names[node]...)
}

func (l *journal) num(key string, v int64) {
	l.key(key)
	l.buf = strconv.AppendInt(l.buf, v, 10)
}

// flag adds a field if it is true.
func (l *journal) flag(key string, on bool) {
	if on {
		l.key(key)
		l.buf = append(l.buf, "true"...)
	}
}

// units adds a field with ranges of pieces or stripes as its value, such as "3,7-9".
func (l *journal) units(key string, runs ...swarm.Units) {
	l.key(key)
	l.buf = append(l.buf, '"')
	for i, u := range runs {
		if i > 0 {
			l.buf = append(l.buf, ',')
		}
		l.buf = strconv.AppendUint(l.buf, uint64(u.First), 10)
		if u.Count > 1 {
			l.buf = append(l.buf, '-')
			l.buf = strconv.AppendUint(l.buf, uint64(u.First)+uint64(u.Count)-1, 10)
		}
	}
	l.buf = append(l.buf, '"')
}

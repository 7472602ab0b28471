package netsim

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// ErrNoNode is returned if Options.RecordNodes has a name that no node has.
var ErrNoNode = errors.New("there is no such node")

// recorder writes the events and actions of cores, as one JSON object a line. Hosts write into
// their own journals while they run in parallel. Between windows the recorder collects these in
// the order of the nodes.
type recorder struct {
	w     *bufio.Writer
	err   error
	names [][]byte // names of the nodes, as JSON
}

// record starts recording the named nodes, or all if only is empty.
func (w *world) record(out io.Writer, only []string) error {
	rec := &recorder{w: bufio.NewWriterSize(out, 1<<16)}
	for _, n := range w.Topo.Nodes {
		name, err := json.Marshal(n.Name)
		if err != nil {
			return fmt.Errorf("record: %w", err)
		}
		rec.names = append(rec.names, name)
	}
	left := slices.Clone(only)
	for i, h := range w.hosts {
		if k := slices.Index(left, w.Topo.Nodes[i].Name); k >= 0 {
			left = slices.Delete(left, k, k+1)
		} else if len(only) > 0 {
			continue
		}
		h.journal = &journal{names: rec.names}
	}
	if len(left) > 0 {
		return fmt.Errorf("record %q: %w; node names look like %q", left[0], ErrNoNode, w.Topo.Nodes[0].Name)
	}
	w.recorder = rec
	return nil
}

// collect writes a host's journal and empties it.
func (r *recorder) collect(l *journal) {
	if r.err == nil {
		_, r.err = r.w.Write(l.buf)
	}
	l.buf = l.buf[:0]
}

// failure returns the error of the first write that failed, or nil if none did.
func (r *recorder) failure() error {
	if r == nil || r.err == nil {
		return nil
	}
	return fmt.Errorf("record: %w", r.err)
}

func (r *recorder) close() error {
	if r == nil {
		return nil
	}
	if err := r.w.Flush(); r.err == nil {
		r.err = err
	}
	return r.failure()
}

// recordEvent records an event. Ticks are left out: every host has one every 20 ms. The actions that
// follow tell more.
func (h *host) recordEvent(ev swarm.Event) {
	if _, tick := ev.(swarm.Tick); !tick {
		h.writeRecord("event", ev, nil)
	}
}

// recordAction records an action. An action about an upload has only the upload's number, so
// recordAction looks the upload up.
func (h *host) recordAction(a swarm.Action) {
	var u *upload
	switch a := a.(type) {
	case swarm.ServePiece:
		u = h.uploadOf(a.Xfer)
	case swarm.RefusePiece:
		u = h.uploadOf(a.Xfer)
	}
	h.writeRecord("action", a, u)
}

func (h *host) uploadOf(xfer uint64) *upload {
	if i := h.findUpload(xfer); i >= 0 {
		return &h.uploads[i]
	}
	return nil
}

// writeRecord writes an event or an action into the host's journal; kind says which it is. u is the
// upload that it is about, if it is about one.
func (h *host) writeRecord(kind string, v any, u *upload) {
	l := h.journal
	if len(l.buf) == 0 {
		h.update(updateRecord, 0)
	}
	l.buf = append(l.buf, `{"t":`...)
	l.buf = strconv.AppendFloat(l.buf, float64(h.now)/1e9, 'f', 9, 64)
	l.name("node", h.id)
	l.text(kind, typeName(v))
	if u != nil {
		l.text("blob", short(h.w.layers.list[u.blob].digest))
		l.num("piece", int64(u.piece))
		l.name("peer", u.to)
	}
	h.recordFields(reflect.ValueOf(v))
	l.buf = append(l.buf, "}\n"...)
}

// typeName returns the name that a type of package swarm has in records.
func typeName(v any) string {
	if _, ok := v.(swarm.AskSeed); ok {
		return "Want" // the name that this message had when the format was released
	}
	return reflect.TypeOf(v).Name()
}

// recordKeys has the JSON keys of those fields whose key differs from their Go name.
var recordKeys = map[string]string{
	"Digest": "blob", "First": "piece", "Have": "count", "Peers": "count", "Kind": "why", "Reason": "why",
	"From": "peer", "To": "peer", "ID": "peer",
}

// recordFields adds the fields of an event, an action or a message to the record that was begun
// last.
func (h *host) recordFields(v reflect.Value) {
	l := h.journal
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		key := cmp.Or(recordKeys[name], strings.ToLower(name))
		switch x := v.Field(i).Interface().(type) {
		case swarm.Message:
			l.text("msg", typeName(x))
			h.recordFields(reflect.ValueOf(x))
		case digest.Digest:
			l.text(key, short(x))
		case swarm.PeerID:
			if k := h.w.Topo.IndexOf(x); k >= 0 {
				l.name(key, k)
			} else if x != "" {
				l.text(key, fmt.Sprintf("%x", string(x)))
			}
		case swarm.Bitmap:
			l.num(key, int64(x.Count()))
		case []swarm.MemberRef:
			l.num(key, int64(len(x)))
		case swarm.Units:
			l.units(key, x)
		case []swarm.Units:
			l.units(key, x...)
		case []swarm.Denial:
			h.recordDenials(key, x)
		case time.Duration:
			l.num(key+"_us", x.Microseconds())
		case bool:
			l.flag(key, x)
		default:
			if f := v.Field(i); f.CanInt() {
				l.num(key, f.Int())
			} else if f.CanUint() {
				l.num(key, int64(f.Uint()))
			}
		}
	}
}

func (h *host) recordDenials(key string, list []swarm.Denial) {
	l := h.journal
	l.key(key)
	l.buf = append(l.buf, '[')
	for i, d := range list {
		if i > 0 {
			l.buf = append(l.buf, ',')
		}
		l.buf = append(l.buf, '{')
		h.recordFields(reflect.ValueOf(d))
		l.buf = append(l.buf, '}')
	}
	l.buf = append(l.buf, ']')
}

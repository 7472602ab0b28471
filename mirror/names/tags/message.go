package tags

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/grants"
)

// Protocol is the libp2p protocol of the questions, which the package comment describes.
const Protocol = "/meshd/tag/" + meshproto.Version

const (
	maxMessage     = 4 << 10   // bytes
	maxGrantsReply = 256 << 10 // bytes of the reply to a question with a Login
	longestAge     = 365 * 24 * time.Hour
)

// kind says from which source a node answers a question.
type kind string

const (
	current    kind = ""           // from memory, or else by asking the registry
	remembered kind = "remembered" // from memory only
	pinned     kind = "pinned"     // from the pins, after a 404
	watched    kind = "watched"    // like current, for a periodic check
)

var kinds = map[names.Mode]kind{names.Current: current, names.Remembered: remembered, names.Deleted: pinned, names.Watched: watched}

// question opens a stream.
type question struct {
	encodedName
	MaxAge  int64    `json:"max_age"` // ms
	Kind    kind     `json:"kind,omitempty"`
	Mirrors []string `json:"mirrors,omitempty"` // of the node that asks, see Tags.mirrors
	News    *report  `json:"news,omitempty"`    // if set, the node only tells what it knows

	Login   names.Hash `json:"login,omitzero"`     // see names.Question
	AskBack bool       `json:"ask_back,omitempty"` // the node has news about the Login

	AskAbility bool `json:"ask_ability,omitempty"` // see retell.go
}

// reply ends a stream.
type reply struct {
	Report *report        `json:"report,omitempty"`
	Failed bool           `json:"failed,omitempty"` // the node had to ask the registry, and could not
	Grants grants.Excerpt `json:"grants,omitzero"`

	Ability ability `json:"ability,omitempty"` // only for a question with AskAbility

	asked time.Time // when the question was sent
}

// report is a names.Report with ages in place of times, so that clocks need not agree.
type report struct {
	names.Target
	Version names.Hash       `json:"version,omitzero"`
	Ages    map[string]int64 `json:"ages,omitempty"` // in ns, by the keys of timesOf
	Narrow  bool             `json:"narrow,omitempty"`
	Vouched bool             `json:"vouched,omitempty"`
	Pinned  bool             `json:"pinned,omitempty"`
	Private bool             `json:"private,omitempty"`
	Pin     *report          `json:"pin,omitempty"`
}

func timesOf(r *names.Report) map[string]*time.Time {
	return map[string]*time.Time{
		"asked": &r.At, "public": &r.PublicAt, "lost": &r.LostAt,
		"refused": &r.Refused, "gated": &r.Gated, "closed": &r.Closed,
	}
}

func encodeReport(r names.Report) *report { return encodeReportAt(r, time.Now()) }

func encodeReportAt(r names.Report, now time.Time) *report {
	out := &report{r.Target, r.Version, make(map[string]int64), r.Narrow, r.Vouched, r.Pinned, r.Private, nil}
	for key, at := range timesOf(&r) {
		if !at.IsZero() {
			out.Ages[key] = int64(max(now.Sub(*at), 0))
		}
	}
	if r.Pin != nil {
		out.Pin = encodeReportAt(*r.Pin, now)
	}
	return out
}

var errMessage = errors.New("invalid message about a tag")

// decode checks and converts a report about a name. made is about when the report was written.
func (r *report) decode(n names.Name, made time.Time) (names.Report, error) {
	out := names.Report{Resolution: names.Resolution{Target: r.Target, Version: r.Version, Narrow: r.Narrow}, Vouched: r.Vouched, Pinned: r.Pinned, Private: r.Private}
	for key, at := range timesOf(&out) {
		if age, ok := r.Ages[key]; ok {
			*at = made.Add(-time.Duration(max(age, 0)))
		}
	}
	if r.Target != (names.Target{}) && (!fits(n, r.Target) || r.Version != r.Target.Version()) {
		return names.Report{}, errMessage
	}
	if r.Pin != nil {
		pin, err := r.Pin.decode(n, made)
		if err != nil {
			return names.Report{}, err
		}
		out.Pin = &pin
	}
	return out, nil
}

// fits reports whether a name can have a target. Not even a trusted node may make a digest or a
// commit stand for other content.
func fits(n names.Name, t names.Target) bool {
	_, invalid := oci.ParseDigest(t.Digest.String())
	_, aboutReferrers := n.Subject()
	switch {
	case t.Missing:
		return aboutReferrers && t == names.Target{Missing: true}
	case n.Model:
		return (t.Digest == "" || invalid == nil) && (t.Commit == "" || oci.IsCommit(t.Commit)) && (t.Commit == n.Tag || !oci.IsCommit(n.Tag))
	}
	return invalid == nil && t.Commit == "" && (n.Kind == names.Tag || n.Kind == names.Referrers || t.Digest == n.Digest)
}

func readMessage(r io.Reader, limit int64, into any) error {
	if err := json.NewDecoder(io.LimitReader(r, limit)).Decode(into); err != nil {
		return fmt.Errorf("%w: %w", errMessage, err)
	}
	return nil
}

// decode checks a question.
func (q question) decode() (names.Question, error) {
	n, f := q.encodedName.decode()
	out := names.Question{Name: n, MaxAge: time.Duration(q.MaxAge) * time.Millisecond, Login: q.Login}
	for mode, k := range kinds {
		if k == q.Kind {
			out.Mode = mode
		}
	}
	switch {
	case !n.Valid(), f != plainForm, q.MaxAge < 0, q.MaxAge > longestAge.Milliseconds():
		return out, errMessage
	case n.Kind == names.Blob && (out.Mode != names.Remembered || q.News != nil):
		return out, errMessage
	}
	return out, nil
}

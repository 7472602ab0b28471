package logins

import (
	"encoding/json"
	"io"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
)

// Protocol has one stream for each turn, with these JSON values:
//
//	node     request
//	counter  {}, at once
//	counter  decision
//	node     report, if it got the turn
const Protocol = "/meshd/logins/1"

const maxStreamBytes = 1024

// request is an origin.Login. Accepted is an age, because the counter compares it with its own
// clock. Written is a time, so that a delayed request does not make its password look newer.
type request struct {
	Account   string    `json:"account"`
	Scope     string    `json:"scope"`
	Written   time.Time `json:"written,omitzero"`
	Accepted  age       `json:"accepted,omitempty"`
	Commanded bool      `json:"commanded,omitempty"`
}

// decision is the counter's response. It gives the turn, unless Pause is set.
type decision struct {
	Pause   time.Duration `json:"pause,omitempty"`
	Suspect bool          `json:"suspect,omitempty"` // see origin.LoginTurn
}

// report ends a turn.
type report struct {
	Result origin.LoginResult `json:"result"`
}

func requestOf(l origin.Login) request {
	return request{l.Account, l.Scope, l.Written, ageOf(l.Accepted), l.Commanded}
}

func (r request) login() origin.Login {
	return origin.Login{
		Account: r.Account, Scope: r.Scope, Commanded: r.Commanded,
		Written: r.Written, Accepted: r.Accepted.time(),
	}
}

// age is the nanoseconds since an event, or 0 if there was none.
type age time.Duration

func ageOf(t time.Time) age {
	if t.IsZero() {
		return 0
	}
	return age(max(time.Since(t), 1))
}

func (a age) time() time.Time {
	if a <= 0 {
		return time.Time{}
	}
	return time.Now().Add(-time.Duration(a))
}

func newDecoder(r io.Reader) *json.Decoder {
	return json.NewDecoder(io.LimitReader(r, maxStreamBytes))
}

func send(w io.Writer, message any) error {
	data, err := json.Marshal(message)
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}

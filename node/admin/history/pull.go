package history

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/mirror/outcome"
)

// Result says how a pull ended.
type Result string

// Results of pulls.
const (
	Running Result = "running"
	Done    Result = "ok"
	Refused Result = "refused" // by the registry: it has no such image, or not for this client
	Left    Result = "left"    // the client ended the pull
	Failed  Result = "failed"
	// Bypassed means that a runtime was refused here, and did not return with credentials. If the
	// repository may be misspelt, the result is Refused instead.
	Bypassed Result = "bypassed"
)

// A pull is slow if its client waited for longer than slowWait, and got less than slowRate bytes for
// each second of waiting.
const (
	slowWait = 10 * time.Second
	slowRate = 1 << 20
)

const (
	maxWaits = 3               // suppliers that a Pull lists
	minWait  = time.Second / 2 // shorter waits are not listed
)

// Pull is what a client on this host got of an image or model, in one or many requests.
type Pull struct {
	ID      int64            `json:"id"`
	Image   string           `json:"image"`
	Client  string           `json:"client,omitempty"` // such as docker/27.1
	Started time.Time        `json:"started"`
	Seconds float64          `json:"seconds"`
	BytesIn exchange.Sources `json:"bytes_in"` // what the client got, by where it came from
	// Size is how many bytes of layers or files the client got. One that it got again counts once.
	Size int64 `json:"size,omitempty"`
	// SecondCopy says why this node has read bytes from the registry that the registry may have
	// sent to the mesh before. If there are several reasons, it is the one with the most bytes.
	SecondCopy string `json:"second_copy,omitempty"`
	// Waited says for whom the client waited longest.
	Waited []Wait `json:"waited,omitempty"`
	Slow   bool   `json:"slow,omitempty"`
	Result Result `json:"result"`
	Status int    `json:"status,omitempty"` // HTTP status of the failed response; 0 if it was cut off
	Cause  string `json:"cause,omitempty"`  // why it failed, in words
	Public bool   `json:"public"`           // everybody may know the image
	// RegistryDown means that Status is a 503 of the registry, not of this node.
	RegistryDown bool `json:"registry_down,omitempty"`
	// OutOfFiles means that Status is a 503 because this node lacked file descriptors.
	OutOfFiles bool `json:"out_of_files,omitempty"`
	// Bypass is the reason for the result Bypassed.
	Bypass outcome.Bypass `json:"bypass,omitempty"`
	// Unchecked means that the registry has not confirmed the name: the client was served from a
	// record, or a trusted node has vouched for it.
	Unchecked bool `json:"unchecked,omitempty"`
	// RecordAge is how many seconds old the oldest such record was; 0 if that is unknown.
	RecordAge float64 `json:"record_age_seconds,omitempty"`
}

// Wait is how long a client has waited for the bytes of a registry, or of a peer.
type Wait struct {
	Source  string  `json:"source"`         // zone, other_zone, origin, no_answer, peers or queue; "" if the bytes never came
	Host    string  `json:"host,omitempty"` // name or id of the peer
	Seconds float64 `json:"seconds"`
}

// Bytes returns how many bytes the client got.
func (p *Pull) Bytes() int64 {
	return p.BytesIn.Disk + p.BytesIn.Zone + p.BytesIn.OtherZone + p.BytesIn.Origin
}

// End returns when the pull ended.
func (p *Pull) End() time.Time { return p.Started.Add(time.Duration(p.Seconds * float64(time.Second))) }

// Reason says in words why a pull failed. It names neither images nor hosts.
func (p *Pull) Reason() string {
	switch {
	case p.Result == Left:
		return "the client ended the pull"
	case p.Bypass == outcome.HeaderRefused:
		return "the registry refused the login in the client's hosts.toml"
	case p.Result == Bypassed:
		return "the client sent meshd no credentials"
	case p.Result == Done || p.Result == Running:
		return ""
	}
	switch p.Status {
	case 0:
		return "it was cut off in the middle"
	case http.StatusUnauthorized, http.StatusForbidden:
		return "the registry refused access"
	case http.StatusNotFound:
		return "the registry does not have it"
	case http.StatusRequestTimeout:
		return "the client gave up waiting"
	case http.StatusTooManyRequests:
		return "the registry or this node had too many requests"
	case http.StatusServiceUnavailable:
		if p.RegistryDown {
			return "the registry was unavailable"
		}
		if p.OutOfFiles {
			return openfiles.Problem + ": " + openfiles.Remedy
		}
		return "this node could not serve it"
	case http.StatusGatewayTimeout:
		return "the registry did not answer in time"
	}
	return "the registry gave no usable answer"
}

// problem is why a request failed.
type problem struct {
	status       int
	text         string
	left         bool
	registryDown bool
	outOfFiles   bool
}

// current is a pull whose client may send more requests. Pulls.mu guards it.
type current struct {
	Pull
	active   int             // requests that are being answered
	last     time.Time       // when the last request ended
	busy     time.Duration   // of all requests together
	served   bool            // a request was answered
	content  bool            // layers or files were asked for, not only manifests
	version  string          // as in outcome.Outcome, of the first request that has one
	parts    map[string]bool // digests of its manifests, and of what they list
	refusal  refusal
	problems map[string]problem
	waits    map[exchange.Supplier]time.Duration
	again    map[string]int64 // bytes of second copies, by reason
	counted  map[string]int64 // bytes of each layer or file that are in Size
	// running has the requests for layers or files that have not ended. Pull lacks their bytes.
	running map[*exchange.Delivery]bool
}

// end adds a request that has ended to the pull.
func (c *current) end(o *outcome.Outcome, d *exchange.Delivery, began, now time.Time) {
	c.active--
	delete(c.running, d)
	c.last = now
	c.busy += now.Sub(began)
	c.Public = c.Public || o.Public
	switch {
	case o.Ignored:
		return
	case o.Bypass != "":
		c.refusal.add(o, now)
	case o.Left || o.Problem != "":
		c.problems[o.Part] = problem{o.Status, o.Problem, o.Left, o.RegistryDown, o.OutOfFiles}
	default:
		c.served = true
		delete(c.problems, o.Part)
		c.addRecord(o, now)
	}
	from, opened := d.Total()
	if opened.IsZero() {
		opened = now
	}
	c.waits[exchange.Supplier{Source: "origin"}] += opened.Sub(began) // the registry was asked until then
	for s, n := range from {
		c.addSize(o, n.Bytes)
		c.addSecondCopy(s.SecondCopy, n.Bytes)
		s.SecondCopy = ""
		c.waits[s] += n.Waited
		c.addBytes(s, n.Bytes)
	}
}

// addRecord marks the pull as unchecked if a request was served without the registry.
func (p *Pull) addRecord(o *outcome.Outcome, now time.Time) {
	if o.Vouched {
		p.Unchecked = true
	}
	if !o.RecordedAt.IsZero() {
		p.Unchecked = true
		p.RecordAge = max(p.RecordAge, seconds(now.Sub(o.RecordedAt)))
	}
}

// addBytes counts bytes that the client got from a supplier.
func (p *Pull) addBytes(from exchange.Supplier, bytes int64) {
	switch from.Source {
	case "disk":
		p.BytesIn.Disk += bytes
	case "zone":
		p.BytesIn.Zone += bytes
	case "other_zone":
		p.BytesIn.OtherZone += bytes
	case "origin":
		p.BytesIn.Origin += bytes
	}
}

// withRunning returns the pull with the bytes that its running requests have got so far.
func (c *current) withRunning() Pull {
	p := c.Pull
	for d := range c.running {
		from, _ := d.Total()
		for s, n := range from {
			p.addBytes(s, n.Bytes)
		}
	}
	return p
}

// addSecondCopy counts bytes that were read from the registry again for a reason, unless that is "".
func (c *current) addSecondCopy(reason string, bytes int64) {
	if reason == "" {
		return
	}
	if c.again == nil {
		c.again = make(map[string]int64)
	}
	if c.again[reason] += bytes; c.again[reason] > c.again[c.SecondCopy] {
		c.SecondCopy = reason
	}
}

// summary returns the pull as it is now. name returns the name of a peer.
func (c *current) summary(now time.Time, name func(peer.ID) string) Pull {
	p := c.withRunning()
	if c.active == 0 {
		now = c.last
	}
	took := now.Sub(c.Started)
	p.Seconds = seconds(took)
	if c.refusal.final && c.isOnlyRefused() {
		p.Result, p.Status, p.Cause = Refused, c.refusal.status, c.refusal.cause()
		if c.refusal.counted {
			p.Result, p.Bypass = Bypassed, c.refusal.why
			p.Cause = p.Reason()
		}
		return p
	}
	result, why := c.result()
	p.Result, p.Status, p.Cause, p.RegistryDown = result, why.status, why.text, why.registryDown
	p.OutOfFiles = why.outOfFiles
	// Requests run in parallel, so the sum of their waits is scaled to the duration of the pull.
	scale := min(1, took.Seconds()/max(c.busy.Seconds(), 1e-9))
	waited := 0.0
	for s, t := range c.waits {
		t = time.Duration(float64(t) * scale)
		waited += t.Seconds()
		if t < minWait || s.Source == "disk" {
			continue
		}
		w := Wait{Source: s.Source, Seconds: seconds(t)}
		if s.Peer != "" {
			w.Host = name(s.Peer)
		}
		p.Waited = append(p.Waited, w)
	}
	slices.SortFunc(p.Waited, func(a, b Wait) int { return cmp.Compare(b.Seconds, a.Seconds) })
	p.Waited = p.Waited[:min(len(p.Waited), maxWaits)]
	p.Slow = waited > slowWait.Seconds() && float64(p.Bytes()) < waited*slowRate
	if p.Slow && p.Result == Left {
		p.Result, p.Status, p.Cause = Failed, http.StatusRequestTimeout, "the client gave up waiting"
	}
	return p
}

// matters reports whether the pull is worth listing. It is not if the client only compared a
// manifest with the registry's. s is the summary of the pull.
func (c *current) matters(s *Pull) bool {
	if c.isOnlyRefused() {
		return c.refusal.final
	}
	if !c.served && len(c.problems) == 0 && c.active == 0 { // all its requests were ignored
		return false
	}
	isUnusual := s.Result == Failed || s.Result == Refused || s.Slow || s.Unchecked
	return c.content || isUnusual
}

// seconds returns d in seconds, without meaningless digits.
func seconds(d time.Duration) float64 { return d.Round(10 * time.Millisecond).Seconds() }

// result returns the state of the pull. A refusal counts only if nothing was served, because
// clients also ask for signatures and the like that most images do not have.
func (c *current) result() (r Result, why problem) {
	r = Done
	if c.active > 0 {
		r = Running
	}
	for _, p := range c.problems {
		switch refused := p.status >= 400 && p.status < 500 && p.status != http.StatusTooManyRequests; {
		case p.left && r != Failed && c.active == 0:
			r, why = Left, problem{}
		case p.left, refused && (c.served || r == Failed || r == Left):
		case refused:
			r, why = Refused, p
		default:
			r, why = Failed, p
		}
	}
	return r, why
}

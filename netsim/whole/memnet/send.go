package memnet

import "time"

const (
	packetSize  = 1460
	segmentSize = 32 << 10
	sendBuffer  = 128 << 10

	// A connection may send a window of bytes in each round trip. The window grows from initialWindow to
	// maxWindow, and begins again after idleTime. The peer's buffer holds maxWindow bytes.
	initialWindow = 10 * packetSize
	maxWindow     = 3 << 20
	idleTime      = 200 * time.Millisecond

	// retryInterval is the time after which a lost packet is sent again.
	retryInterval = time.Second
)

// sender is the state of the stream from one end of a connection to the other.
type sender struct {
	queue  [][]byte // segments that have not left; nil is the end of the stream
	unsent int      // bytes in queue
	unread int      // bytes that have left, and that the peer has not read
	window int

	nextAt    time.Duration // when the next segment may leave
	arrivesAt time.Duration // when the last segment that has left arrives
	paused    bool          // an event will call send again
	dropping  bool          // the last try met a blocked link
}

func (c *conn) enqueue(segment []byte) {
	c.queue = append(c.queue, segment)
	c.unsent += len(segment)
	c.send()
}

func (c *conn) isBlocked() bool { return c.path.isBlocked() || c.peer.path.isBlocked() }

// send sends the segments that may leave now, and sees to it that the others follow.
func (c *conn) send() {
	now := c.network.now()
	for !c.paused && len(c.queue) > 0 && c.unread < maxWindow {
		c.dropping = c.isBlocked()
		switch {
		case c.dropping && c.closed:
			return // the peer gets a reset when it next sends something
		case c.dropping:
			c.pauseUntil(now + retryInterval)
		case c.nextAt > now+tick:
			c.pauseUntil(c.nextAt - tick)
		default:
			c.sendSegment(now)
		}
	}
}

func (c *conn) pauseUntil(at time.Duration) {
	c.paused = true
	c.network.schedule(at, func() {
		c.paused = false
		c.send()
	})
}

func (c *conn) sendSegment(now time.Duration) {
	segment := popFirst(&c.queue)
	size := len(segment)
	c.unsent -= size
	c.unread += size
	if now-c.arrivesAt > idleTime+c.path.RTT {
		c.window = initialWindow
	}
	sent := c.path.enqueue(now, size)
	if size <= 2*packetSize {
		sent = now // fair queueing lets small writes pass
	} else {
		c.nextAt = max(sent, now+c.takeWindow(size))
	}
	c.arrivesAt = max(c.arrivesAt, sent+c.path.RTT/2)
	c.network.schedule(c.arrivesAt, func() { c.peer.receive(segment) })
	if c.unsent <= sendBuffer/2 {
		c.writing.Broadcast()
	}
}

// takeWindow returns the share of a round trip that some bytes take of the window, and lets the
// window grow. The window grows by ln 2 for each byte, so that it doubles in each round trip.
func (c *conn) takeWindow(bytes int) time.Duration {
	took := c.path.RTT * time.Duration(bytes) / time.Duration(c.window+bytes/2)
	c.window = min(c.window+bytes*7/10, maxWindow)
	return took
}

// receive takes a segment that has arrived from the peer.
func (c *conn) receive(segment []byte) {
	c.heardAt = c.network.now()
	c.peer.heardAt = c.heardAt // the acknowledgement
	switch {
	case segment == nil:
		c.peerClosed = true
	case c.closed:
		c.resetPeer()
	default:
		c.received = append(c.received, segment)
	}
	c.reading.Broadcast()
}

// resetPeer tells the peer that nobody reads what it sends. The reset follows the segments that have
// left.
func (c *conn) resetPeer() {
	if c.isBlocked() {
		return
	}
	peer := c.peer
	c.network.schedule(max(c.arrivesAt, c.network.now()+c.path.RTT/2), func() {
		peer.wasReset = true
		peer.queue = nil
		peer.reading.Broadcast()
		peer.writing.Broadcast()
	})
}

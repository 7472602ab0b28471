package lab

import "encoding/binary"

// Header sizes and protocol numbers of RFC 791 and RFC 9293.
const (
	minIPv4 = 20
	minTCP  = 20
	ipTCP   = 6
	ipUDP   = 17
	udpSize = 8
)

// header is the part of a packet that the router reads.
type header struct {
	src, dst [4]byte
	size     int // of the whole packet; of a frame, that of all packets that it stands for
	payload  int // bytes after the TCP or UDP header; for other protocols after the IP header
	from, to int // TCP ports; 0 for other protocols and later fragments
}

// Ports of the processes in the lab.
const (
	registryPort = 5000
	p2pPort      = 65003 // control messages
	dataPort     = 65004 // pieces
)

// bulk reports whether the packet belongs to a transfer of blobs: to or from a node's data port or
// the registry.
func (h *header) bulk() bool {
	return h.from == dataPort || h.to == dataPort || h.from == registryPort || h.to == registryPort
}

// A frame is what a TUN device gives and takes: a struct virtio_net_hdr, and then an IP packet. That
// may be far larger than the MTU, and stand for a run of TCP segments. The router leaves it whole:
// cutting it up and joining it again would take as much CPU time as the nodes need.
const (
	frameHeader   = 10 // bytes
	segmentSizeAt = 4  // offset of gso_size, the payload of each segment; 0 there means one packet
	maxFrame      = frameHeader + 64<<10
)

// parseFrame is parse for a frame. It counts the headers of each segment.
func parseFrame(f []byte) (header, bool) {
	if len(f) < frameHeader {
		return header{}, false
	}
	h, ok := parse(f[frameHeader:])
	if segment := int(binary.NativeEndian.Uint16(f[segmentSizeAt:])); segment > 0 && h.payload > segment {
		h.size += (h.payload - 1) / segment * (h.size - h.payload)
	}
	return h, ok
}

// parse reads the header of an IPv4 packet. It reports false for other packets and for
// inconsistent headers.
func parse(p []byte) (header, bool) {
	if len(p) < minIPv4 || p[0]>>4 != 4 {
		return header{}, false
	}
	ihl := int(p[0]&15) * 4
	size := int(binary.BigEndian.Uint16(p[2:]))
	if ihl < minIPv4 || size < ihl || size > len(p) {
		return header{}, false
	}
	h := header{src: [4]byte(p[12:16]), dst: [4]byte(p[16:20]), size: size, payload: size - ihl}
	if binary.BigEndian.Uint16(p[6:])&0x1fff != 0 { // later fragments have no TCP header
		return h, true
	}
	switch next := 0; p[9] {
	case ipTCP:
		if size >= ihl+minTCP {
			next = int(p[ihl+12]>>4) * 4
			h.from, h.to = int(binary.BigEndian.Uint16(p[ihl:])), int(binary.BigEndian.Uint16(p[ihl+2:]))
		}
		h.payload = max(h.payload-max(next, minTCP), 0)
	case ipUDP:
		h.payload = max(h.payload-udpSize, 0)
	}
	return h, true
}

package crowd

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"io"
	"maps"
	"slices"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/meshd-project/meshd/internal/codec"
)

const bucketSize = 20

// respondToSearches responds to Kademlia's requests as if the routing table had all light members.
func (m *member) respondToSearches(s network.Stream) error {
	for r := bufio.NewReaderSize(s, 128); ; {
		request := new(pb.Message)
		if err := protodelim.UnmarshalFrom(r, request); err != nil {
			return err
		}
		at := positionOf(request.Key)
		response := pb.NewMessage(request.Type, request.Key, 0)
		response.CloserPeers = pb.RawPeerInfosToPBPeers(m.crowd.closest(at))
		if request.Type == pb.Message_GET_PROVIDERS {
			response.ProviderPeers = pb.RawPeerInfosToPBPeers(m.providers(at))
		}
		if _, err := protodelim.MarshalTo(s, response); err != nil {
			return err
		}
	}
}

func (c *Crowd) closest(at uint64) (out []peer.AddrInfo) {
	all := slices.Clone(c.members)
	slices.SortFunc(all, func(a, b *member) int { return cmp.Compare(a.position^at, b.position^at) })
	for _, m := range all[:min(len(all), bucketSize)] {
		out = append(out, m.info)
	}
	return out
}

func (m *member) providers(at uint64) (out []peer.AddrInfo) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, records := range m.records {
		if records[at] || records[at^1] { // the last bit tells the kind of key
			out = append(out, m.Peerstore().PeerInfo(id))
		}
	}
	return out
}

// Kinds of updates, beside a change.
const (
	compare = 2
	replace = 3
)

type update struct {
	kind        byte
	sum         uint64
	add, remove []uint64
}

func readUpdate(r io.Reader) (u update, err error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return u, err
	}
	body, err := io.ReadAll(io.LimitReader(r, int64(size)))
	c := codec.Reader(body)
	text := func(s *string) { codec.Text(c, s, noLimit) }
	fixed := func(n *uint64) {
		var raw [8]byte
		c.Raw(raw[:])
		*n = binary.BigEndian.Uint64(raw[:])
	}
	c.Byte(&u.kind)
	text(new(string))                              // zone
	c.Byte(new(byte))                              // flags
	codec.List(c, new([]string), noLimit, 1, text) // addresses
	fixed(&u.sum)
	codec.List(c, &u.add, noLimit, 8, fixed)
	codec.List(c, &u.remove, noLimit, 8, fixed)
	return u, cmp.Or(err, c.End())
}

func (m *member) respondToUpdate(s network.Stream) error {
	u, err := readUpdate(s)
	if err != nil {
		return err
	}
	from := s.Conn().RemotePeer()
	m.mu.Lock()
	defer m.mu.Unlock()
	if u.kind == replace || m.records[from] == nil {
		m.records[from] = make(map[uint64]bool)
	}
	for _, at := range u.remove {
		delete(m.records[from], at)
	}
	for _, at := range u.add {
		m.records[from][at] = true
	}
	for at := range m.records[from] {
		u.sum -= at
	}
	return binary.Write(s, binary.BigEndian, u.kind == compare && u.sum != 0)
}

// Records returns how many different records of a provider the members keep.
func (c *Crowd) Records(provider peer.ID) int {
	all := make(map[uint64]bool)
	for _, m := range c.members {
		m.mu.Lock()
		maps.Copy(all, m.records[provider])
		m.mu.Unlock()
	}
	return len(all)
}

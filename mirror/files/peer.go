package files

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/mirror/files/reads"
)

// Protocol is the libp2p protocol for questions between nodes about files. Each stream carries one
// question and one answer, which the package comment describes.
const Protocol = "/meshd/file/" + meshproto.Version

const (
	maxMessage = 32 << 10 // bytes; a URL and its filter as JSON
	askTimeout = 3 * time.Second
)

// question is the message that opens a stream. It asks for the location of a file.
type question struct {
	Where digest.Digest `json:"where"`
}

// location says where and how to read a file: it is the answer to a question. The zero
// value means that the node does not know the file or may not tell.
type location struct {
	URL      string   `json:"url,omitempty"`
	Filter   []string `json:"filter,omitempty"`
	ETag     string   `json:"etag,omitempty"`
	Modified string   `json:"modified,omitempty"`
	Size     int64    `json:"size,omitempty"`
	Read     reads.ID `json:"read,omitempty"`
	Again    bool     `json:"again,omitempty"`
}

// readMessage reads one JSON object, and returns an error if it has unknown fields.
func readMessage(r io.Reader, v any) error {
	dec := json.NewDecoder(io.LimitReader(r, maxMessage))
	dec.DisallowUnknownFields()
	return dec.Decode(v)
}

// ask sends a question to a connected peer and reads the answer.
func (f *Files) ask(ctx context.Context, to peer.ID, q question, answer any) error {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "files"), askTimeout)
	defer cancel()
	return ask.Peer(ctx, f.mesh.Host, to, Protocol, func(s io.ReadWriter) error {
		if err := json.NewEncoder(s).Encode(q); err != nil {
			return err
		}
		return readMessage(s, answer)
	})
}

// askLocation asks a node for the URL and version of a file.
func (f *Files) askLocation(ctx context.Context, id peer.ID, name digest.Digest) (location, error) {
	var p location
	if err := f.ask(ctx, id, question{Where: name}, &p); err != nil {
		return p, fmt.Errorf("%w: %w", errUnknownFile, err)
	}
	if p.URL == "" {
		return p, fmt.Errorf("%w: not shared by %s", errUnknownFile, id)
	}
	return p, nil
}

// serve answers one question of a member.
func (f *Files) serve(_ context.Context, _ peer.ID, s io.ReadWriter) error {
	var q question
	if err := readMessage(s, &q); err != nil {
		return err
	}
	a, err := f.answer(q)
	if err != nil {
		return err
	}
	return json.NewEncoder(s).Encode(a)
}

var errQuestion = errors.New("invalid message about a file")

// answer returns the answer to a question.
func (f *Files) answer(q question) (location, error) {
	if q.Where.Validate() != nil {
		return location{}, errQuestion
	}
	return f.locationOf(q.Where), nil
}

// locationOf returns the URL and version of a file, if members may know them.
func (f *Files) locationOf(name digest.Digest) location {
	src, ok := f.sources.Peek(name)
	if !ok || !f.isShared(name, src) {
		return location{}
	}
	return location{
		URL: src.request.URL.String(), Filter: src.request.Filter,
		ETag: src.version.ETag, Modified: src.version.Modified, Size: src.version.Size,
		Read: src.readID, Again: src.again,
	}
}

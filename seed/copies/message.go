package copies

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

var log = logging.Logger("meshd/copies")

// The libp2p protocols of offers. They have the same messages.
const (
	Protocol        = "/meshd/copy/" + meshproto.Version
	PrivateProtocol = "/meshd/copy-private/" + meshproto.Version
)

const (
	maxBatch     = 64             // blobs in one offer
	maxMessage   = maxBatch << 10 // bytes
	offerTimeout = 30 * time.Minute
)

// Blob is a part of an image.
type Blob struct {
	oci.Ref
	Digest   digest.Digest `json:"digest"` // of the content
	Size     int64         `json:"size"`
	Private  bool          `json:"private,omitempty"`
	Manifest bool          `json:"manifest,omitempty"`
}

func (b Blob) valid() bool {
	named := origin.CheckHost(b.Registry) == nil && oci.ValidRepository(b.Repository)
	return b.Digest.Validate() == nil && b.Size > 0 && named
}

var errMessage = errors.New("invalid offer of blobs")

// readOffer reads and checks an offer.
func readOffer(r io.Reader) (blobs []Blob, err error) {
	if err := json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(&blobs); err != nil {
		return nil, fmt.Errorf("%w: %w", errMessage, err)
	}
	for i, b := range blobs {
		if i == maxBatch || !b.valid() {
			return nil, errMessage
		}
	}
	return blobs, nil
}

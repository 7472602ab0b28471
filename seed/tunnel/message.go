package tunnel

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"time"

	logging "github.com/ipfs/go-log/v2"
)

var log = logging.Logger("meshd/tunnel")

// Protocol is the libp2p protocol of the tunnel.
const Protocol = "/meshd/tunnel/1"

const (
	maxMessage  = 4 << 10          // bytes
	openTimeout = 15 * time.Second // until the seed replies
)

// reply says whether the seed has connected.
type reply struct {
	Error   string `json:"error,omitempty"`
	Private bool   `json:"private,omitempty"` // origin.Carried.Private
}

func writeMessage(w io.Writer, m any) error {
	data, err := json.Marshal(m)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(data))), data...))
	}
	return err
}

// readMessage reads a message, and no byte beyond it.
func readMessage(r io.Reader, into any) error {
	var n uint16
	if err := binary.Read(r, binary.BigEndian, &n); err != nil {
		return err
	}
	if n > maxMessage {
		return fmt.Errorf("tunnel message of %d bytes", n)
	}
	data := make([]byte, n)
	if _, err := io.ReadFull(r, data); err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

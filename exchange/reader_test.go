package exchange

import (
	"bytes"
	"io"
	"sync"
	"testing"
	"testing/synctest"
)

// stalledClient takes no bytes until resume is closed.
type stalledClient struct {
	resume <-chan struct{}
	got    bytes.Buffer
}

func (c *stalledClient) Write(b []byte) (int, error) {
	<-c.resume
	return c.got.Write(b)
}

func TestStalledClientsHoldLittleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 100
		data, d := content(copySize+1, 1)
		n := simulatedMesh(t, nodeConfig{origin: newOrigin(data)})[0]
		n.mustPull(want(d, int64(len(data))), data)
		h, err := n.Open(t.Context(), want(d, int64(len(data))))
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()

		resume := make(chan struct{})
		var reading sync.WaitGroup
		for range clients {
			r, err := h.Reader(0, -1)
			if err != nil {
				t.Fatal(err)
			}
			reading.Go(func() {
				defer r.Close()
				c := &stalledClient{resume: resume}
				if _, err := io.Copy(c, r); err != nil || !bytes.Equal(c.got.Bytes(), data) {
					t.Errorf("%d bytes, %v", c.got.Len(), err)
				}
			})
			synctest.Wait()
		}
		if held := copyBuffers.lent.Load(); held > maxCopyBytes+clients*smallCopySize {
			t.Errorf("the clients hold %d bytes", held)
		}
		close(resume)
		reading.Wait()
	})
}

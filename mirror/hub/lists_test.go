package hub

import (
	"errors"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/names"
)

// busyDisk stores nothing, as the store does while the same blob is arriving from a peer.
type busyDisk struct{ documents }

func (busyDisk) Put(oci.Ref, digest.Digest, string, []byte, bool) error {
	return errors.New("blob is in use")
}

func TestListIsStoredOnceTheDiskTakesIt(t *testing.T) {
	s := newModelSite(t, hubtest.Repository{})
	h := s.handler()
	h.names.Join(names.Mesh{Disk: busyDisk{s.docs}})
	s.wantLists(200, "")
	h.names.Join(names.Mesh{Disk: s.docs})
	h.SaveLists()
	if list := h.names.Report(mainOfModel).Digest; s.docs[list] == nil {
		t.Errorf("the branch names the list %q, which is not on the disk", list)
	}
}

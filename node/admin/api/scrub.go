package api

import (
	"net/http"

	"github.com/meshd-project/meshd/node/admin"
)

// ScrubStatus is the progress of the scrubber, which looks for corrupt blobs on disk. Its counters
// start at 0 when the node starts or changes its zone.
type ScrubStatus struct {
	Paused  bool    `json:"paused"`
	Due     int     `json:"due"`            // blobs to read in this round
	Blobs   int64   `json:"blobs"`          // read to the end
	Bytes   int64   `json:"bytes"`          // read
	Corrupt int64   `json:"corrupt"`        // blobs with wrong bytes; their good pieces were kept
	Oldest  float64 `json:"oldest_seconds"` // since the check of the blob that was checked longest ago
}

func (a *API) scrubStatus() ScrubStatus {
	s := a.Store.Scrub()
	return ScrubStatus{s.Paused, s.Due, s.Blobs, s.Bytes, s.Corrupt, s.Oldest.Seconds()}
}

// putScrub pauses or resumes the scrubber: PUT /v1/scrub {"paused": true}.
func (a *API) putScrub(w http.ResponseWriter, r *http.Request) error {
	var body struct {
		Paused *bool `json:"paused"`
	}
	if err := admin.Decode(r, &body); err != nil {
		return err
	}
	if body.Paused == nil {
		return admin.Errorf(http.StatusBadRequest, `body: want {"paused": true} or {"paused": false}`)
	}
	a.Store.PauseScrub(*body.Paused)
	log.Infow("scrubber paused or resumed", "paused", *body.Paused)
	return admin.WriteJSON(w, http.StatusOK, a.scrubStatus())
}

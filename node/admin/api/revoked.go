package api

import (
	"errors"
	"net/http"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/mesh/trust"
)

// Revoked is the response of /v1/revoked: the list of revoked peers that is in force.
type Revoked struct {
	Serial uint64    `json:"serial"` // of the list in force; 0 if there was never one
	Peers  []peer.ID `json:"peers"`
	List   string    `json:"list"` // the list as the operator signed it
}

// RevokedList is the body of PUT /v1/revoked.
type RevokedList struct {
	List string `json:"list"` // as the operator signed it
}

func (a *API) revoked() Revoked {
	list, raw := a.Gate.Revoked()
	if list.Peers == nil {
		list.Peers = []peer.ID{}
	}
	return Revoked{list.Serial, list.Peers, string(raw)}
}

// putRevoked replaces the list of revoked peers by a newer one that the operator has signed.
func (a *API) putRevoked(w http.ResponseWriter, r *http.Request) error {
	var in RevokedList
	if err := admin.Decode(r, &in); err != nil {
		return err
	}
	switch err := a.Gate.Take([]byte(in.List)); {
	case errors.Is(err, trust.ErrOld), errors.Is(err, trust.ErrNoOperator):
		return admin.Errorf(http.StatusConflict, "%v", err)
	case errors.Is(err, trust.ErrList):
		return admin.Errorf(http.StatusBadRequest, "%v", err)
	case err != nil:
		return err
	}
	return admin.WriteJSON(w, http.StatusOK, a.revoked())
}

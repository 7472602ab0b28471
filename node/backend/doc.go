// Package backend connects the store and the exchange to those who use them without a waiting client:
// the resolver, pins and preheats. It also gives the exchange its origins. It decides nothing about
// access.
//
//	mesh.go       Mesh: the parts of the node that this package needs
//	manifest.go   manifests for the resolver: on this disk, and through the exchange
//	lastread.go   keeps a manifest in memory for a moment after it was read
//	inventory.go  which blobs the mesh has, for the resolver
//	pins.go       the pins of the store, as the resolver takes them
//	preheat.go    images and models for package preheat
//	origin.go     Origin: the registries and file servers, for the exchange
package backend

import (
	logging "github.com/ipfs/go-log/v2"
)

var log = logging.Logger("meshd/node")

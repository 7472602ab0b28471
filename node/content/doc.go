// Package content finds the bytes that package names has allowed a client or a preheat to read. It
// decides nothing about access.
//
//	blobs.go     Mesh: blobs for the mirror, from the exchange
//	ranges.go    several ranges at once, from the exchange or straight from the registry
//	direct.go    Direct: blobs from the registry, past the mesh
//	manifest.go  manifests for the resolver: on this disk, and through the exchange
//	inventory.go which blobs the mesh has, for the resolver
//	pins.go      the pins of the store, as the resolver takes them
//	publish.go   gives a private blob its public name
//	preheat.go   images and models for package preheat
//	origin.go    Origin: the registries and file servers, for the exchange
package content

import (
	logging "github.com/ipfs/go-log/v2"
)

var log = logging.Logger("meshd/node")

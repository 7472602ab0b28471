// Package copies makes a seed keep the whole images of its zone, also what the seed cannot read from
// a registry: manifests, private layers, and layers of registries that it does not list.
//
// A host tells a seed of its zone about each blob that it has used ([Host.Offer]). The seed
// ([Serve]) copies the blob from peers, unless it has it. No login is involved. A blob is offered
// only when it is whole on the host. So no host ever waits for a seed that only copies, and lazy
// pulls stay lazy.
//
// Private blobs are offered only to the seeds that the host trusts; the caller of [NewHost] decides.
//
// All layers of a repository go to the same seed. Manifests go to all seeds of the zone, because
// every seed has the layers that seeds read from the registry themselves.
//
// The seed itself reads the attestations of copied images from the registry ([Attestations]), if
// some host has announced that it needs them ([AnnounceDemand]).
//
// # Protocol
//
// The host opens a stream and writes a JSON array of up to maxBatch blobs. When the seed has dealt
// with all, it answers with an array that says for each whether it has it. A seed that takes private
// blobs also lists PrivateProtocol in libp2p's identify.
//
// # Failures
//
// An offer that has found no seed, or has not reached it, is repeated until it does. One that the seed
// declines is repeated twice, and at the next use of the blob. Queues are bounded, and drop what does
// not fit.
package copies

// Package fetchqueue limits how many blobs a node fetches for its clients at a time.
//
// A host that starts hundreds of pods asks for a thousand blobs at once. If all of them ran, each
// would cost more processor time, transfers on a thin link would stall, and every image would be
// complete only at the end. So a few dozen blobs get a place, and the others wait here, image by
// image. The policy core does not hear of a blob that waits, so none of its timeouts runs.
//
// These rules keep the queue from making a pull fail, or much slower than it would be without:
//
//   - Manifests have a lane of their own, and so have small, medium and large blobs. No blob waits
//     for a far larger one.
//   - One registry gets only a share of a lane's places, and one repository a share of those.
//   - If all blobs of a registry in a lane stand still, they lose their places. Their fetches go on.
//   - A blob starts without a free place before its client would time out. The rest of its image
//     then does not wait either.
//
// queue.go has the Queue, and lane.go chooses who gets a place.
package fetchqueue

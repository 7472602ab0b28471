// Package fetchqueue limits how many blobs a node fetches for its clients at a time.
//
// A host that starts hundreds of pods asks for a thousand blobs at once. If all of them ran, each
// would cost more processor time, and transfers on a thin link would stall. So a few dozen blobs of
// a registry get a place, and the others wait here: manifests first, and then image by image. The
// policy core does not hear of a blob that waits, so none of its timeouts runs.
//
// Blobs may hold their places for minutes, because they are large, their registry is slow, or they
// hang. Two rules keep such blobs from making another pull fail, or much slower:
//
//   - An image that has no blob under way waits only for blobs that have begun in the last second.
//     So a node fetches at most a few dozen blobs, and one more for each image.
//   - A blob starts without a free place before its client would time out. The rest of its image
//     then does not wait either.
//
// queue.go has the Queue, and line.go chooses who gets a place.
package fetchqueue

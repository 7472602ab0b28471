// Package hostimages shares the images that containerd has pulled without meshd, and decides under
// which name a file of containerd's content store may be served.
//
// Such a file does not say who may read it. The answer of just any registry is not enough either: a
// client can name a registry of its own, which claims to have the digest of a private layer. So only
// two kinds of registries count: the one in the name of an image that has the blob, and those in the
// node's configuration. The blob is named by that registry (store.Scoped), and is marked as public if
// the registry gives it to anonymous clients. From then on it is like a blob
// that was pulled through meshd. No message of a peer starts any of this.
//
// Images that were built, loaded or renamed on this host are left out, unless they were pushed. No
// registry is asked about them.
//
//	sharer.go  Run shares all images in the background; Allows decides for a local client
//	images.go  containerd's images and their blobs
//	bolt.go    the format of containerd's database
//
// The package reads containerd's database instead of asking at its socket, which would give meshd all
// rights on the host. If it cannot read the database, Run shares nothing.
package hostimages

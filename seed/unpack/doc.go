// Package unpack brings images from this node's cache into the container runtime of this host, so
// that they are unpacked before a container needs them.
//
// New takes the socket of the runtime, which the operator has to allow. A runtime that responds
// there as dockerd does, such as podman's service, is used through docker's API. All others are
// used through Kubernetes' container runtime interface, CRI (package internal/runtimes/cri).
//
// # One image
//
// Runtime.Unpack does nothing if the name of the image stands for the wanted digest already.
// Otherwise it takes these steps:
//
//  1. It makes sure that the runtime's disk has room, and watches the disk until the end.
//  2. It stages the layers: it hands them to the runtime, whether that has a mirror or not.
//  3. The runtime pulls the image by its real name, and needs only the manifests for that. So the
//     registry says what a tag names, and the runtime's own rules for signatures apply.
//  4. It checks the digest, and removes the version that it has replaced.
//
// # What meshd removes
//
// meshd removes an image only if three things hold: meshd's own pull by a tag has brought it,
// meshd's later pulls have moved all its tags to other images, and nobody has claimed it since.
// meshd records the names of such an image, so it notices in every runtime if somebody adds or
// moves a tag. How it notices other claims depends on the runtime:
//
//	            pulled by its digest            removed and pulled again
//	dockerd     an event                        an event; if events were missed, all images stay
//	podman      a name of its own               its first name is not the staged one
//	containerd  the times of a record           the time of a record
//	CRI-O       does not tell, so all images stay
//
// # Files in reading order
//
//	unpack.go      Runtime, Image, and the steps above
//	connect.go     finds out which runtime listens, or why its socket is closed to this process
//	room.go        the runtime's disk; measure.go says how much of it a layer takes
//	own.go         which images are meshd's own, and when it removes them
//	docker.go      dockerd and podman, which stage by a pull from this node's mirror
//	events.go      what dockerd's events tell about claims
//	cri.go         containerd and CRI-O; nocri.go takes its place in lean builds
//	containerd.go  what CRI cannot do: stage layers, pin and trace images. CRI-O does without
//	login.go       credentials in the form in which runtimes want them
//
// Names of images come from package preheat, which allows those of configured registries only.
//
// All methods may be called from any goroutine. Each connects anew, because the runtime may start
// after meshd, or restart.
package unpack

// Package platform chooses the images that an index has for a platform, as containerd does: arm64
// and arm64/v8 are the same, and an arm/v7 host without an image of its own gets the one for v6.
package platform

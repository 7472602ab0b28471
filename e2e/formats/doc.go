// Package formats has the data directories that releases have written, one archive for each
// format, and the images and models that are in them. Tests of package node start from them.
//
//	format  written by
//	1       2e9296e6
//	2       ce86a270
//	3       2597c404
//
// An archive has these directories:
//
//	host        of a node through which clients have got all Images and Models
//	seed        of the seed of that host
//	bucket      the seed's bucket
//	containerd  the host's containerd-content
//
// Before a change needs a new format, add the archive of the last release:
//
//	go run ./e2e/formats/write PROGRAM FORMAT > e2e/formats/testdata/FORMAT.tar.gz
//
// Never write an archive again, and never change the content of an image. Add new images with the
// first format that has them.
package formats

// Estargz converts a tar archive to an eStargz layer, and prints the digest of the layer's table of
// contents.
//
//	estargz TAR LAYER
package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/containerd/stargz-snapshotter/estargz"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "estargz:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: estargz TAR LAYER")
	}
	archive, err := os.ReadFile(args[0])
	if err != nil {
		return err
	}
	blob, err := estargz.Build(io.NewSectionReader(bytes.NewReader(archive), 0, int64(len(archive))), estargz.WithCompressionLevel(gzip.BestSpeed))
	if err != nil {
		return err
	}
	defer blob.Close()
	layer, err := io.ReadAll(blob)
	if err != nil {
		return err
	}
	fmt.Println(blob.TOCDigest())
	return os.WriteFile(args[1], layer, 0o600)
}

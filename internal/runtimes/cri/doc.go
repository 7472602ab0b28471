// Package cri connects to containerd or CRI-O by Kubernetes' container runtime interface, CRI.
// seed/unpack brings images into the runtime with it, and setup and the doctor prove its routes.
//
// In a lean build (make demo) the package is empty, so that the program does not need gRPC.
package cri

//go:build linux

// Package runtimes tests meshd with Docker, containerd and podman as an operator installs them:
// with their default paths and ports, and with a plain `meshd setup`. Each test is a process with
// namespaces of its own, in which the name of Docker Hub leads to a docker-registry.
package runtimes

import (
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

//go:build !amd64 || purego

package sha256x2

// assembly is empty: only x86-64 has any.
var assembly []way

const lanesPayOff = false

func laneAssembly() laneFunc { return nil }

package unpack

import (
	"context"
	"os"
	"os/exec"

	"github.com/pelletier/go-toml/v2"
)

const (
	transferPlugin = "io.containerd.transfer.v1.local"

	igzipAdvice    = "install igzip (the package isal or isa-l-tools): containerd 2 unpacks layers faster with it than with pigz"
	parallelAdvice = "set max_concurrent_unpacks = 3 in containerd's [plugins.'" + transferPlugin + "']: it then unpacks several layers at once"
	podAdvice      = "a pod cannot see whether its node has igzip (for containerd 2) and max_concurrent_unpacks (from 2.2 on): both make pulls quicker"
)

// AdviceHere returns the Advice for this host, and adds advice that depends on the configuration
// of its containerd.
func AdviceHere(ctx context.Context) []string {
	dump, err := exec.CommandContext(ctx, "containerd", "config", "dump").Output()
	if err != nil && os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		return []string{podAdvice}
	}
	return adviceWith("/", dump)
}

// adviceWith returns the advice for a host on which `containerd config dump` prints dump. The dump
// has all settings that the installed version knows.
func adviceWith(root string, dump []byte) (out []string) {
	var config struct {
		Version int // 3 since containerd 2
		Plugins map[string]map[string]any
	}
	_ = toml.Unmarshal(dump, &config) // then there is no advice about containerd
	if packages := Advice(root); packages != "" {
		out = append(out, packages)
	} else if config.Version >= 3 && !installed(root, "igzip") {
		out = append(out, igzipAdvice)
	}
	if n, known := config.Plugins[transferPlugin]["max_concurrent_unpacks"].(int64); known && n <= 1 {
		out = append(out, parallelAdvice)
	}
	return out
}

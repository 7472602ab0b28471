//go:build lean

package otlp

import "github.com/meshd-project/meshd/exchange/tracing"

// Open returns nil: a lean build (make demo) does without the libraries that send traces.
func Open(Node) (*tracing.Tracer, func() error) {
	if name, _ := endpoint(); name != "" {
		log.Warnw("no traces are sent: this is a lean build of meshd, use make build", "setting", name)
	}
	return nil, nil
}

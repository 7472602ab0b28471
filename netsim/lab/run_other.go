//go:build !linux

package lab

import (
	"context"
	"errors"

	"github.com/meshd-project/meshd/netsim/spec"
)

// Run fails: the lab needs Linux.
func Run(_ context.Context, s *spec.Scenario, _ Options) (*Result, error) {
	if err := Check(s); err != nil {
		return nil, err
	}
	return nil, errLinux
}

// RunContest fails: the lab needs Linux.
func RunContest(context.Context, *spec.Scenario, string, Options) (*Contest, error) {
	return nil, errLinux
}

// RunForecast fails: the lab needs Linux.
func RunForecast(context.Context, *spec.Scenario, Options) (*Forecast, error) {
	return nil, errLinux
}

var errLinux = errors.New("the lab needs Linux, for its network namespaces")

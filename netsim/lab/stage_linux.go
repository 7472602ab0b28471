package lab

import (
	"context"
	"os/exec"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// Stage is the network of a scenario, on which a benchmark starts programs of its own choice.
type Stage struct {
	Hosts    []*testbed.Node // by zone, seeds last; their HTTP clients dial from inside
	Registry *testbed.Registry
	Image    *testbed.Image

	hosts *hosts
}

// WithStage builds the network of a scenario, pushes img to its registry, and calls run. Then it
// ends all processes and removes everything. It needs root.
func WithStage(ctx context.Context, s *spec.Scenario, img v1.Image, run func(*Stage)) error {
	return with(ctx, s, Options{}, func(l *labRun) error {
		image, err := l.hosts.serve(ctx, img)
		if err != nil {
			return err
		}
		stage := &Stage{Registry: l.hosts.registry, Image: image, hosts: l.hosts}
		for _, h := range l.hosts.all {
			stage.Hosts = append(stage.Hosts, h.Node)
		}
		run(stage)
		return nil
	})
}

// StartMesh starts a meshd binary on each host, and returns when all nodes know each other.
func (s *Stage) StartMesh(ctx context.Context, program string, flags ...string) error {
	s.hosts.program = program
	return s.hosts.startMesh(ctx, flags...)
}

// Start starts a process on host i, in place of a node.
func (s *Stage) Start(i int, cmd *exec.Cmd) (err error) {
	h := s.hosts.all[i]
	h.Process, err = s.hosts.start(i, h.script.Name, cmd)
	return err
}

// CPU returns the CPU time that the processes of StartMesh and Start have used, in seconds.
func (s *Stage) CPU() (seconds float64) {
	for _, pid := range s.hosts.pids() {
		seconds += processTime(pid).seconds()
	}
	return seconds
}

// Unpack starts containerd on host i, and returns how long it takes to pull the image through the
// mirror at HOST:PORT and to unpack it.
func (s *Stage) Unpack(ctx context.Context, i int, programs Runtime, mirror string) (time.Duration, error) {
	c, err := startContainerd(s.hosts, i, programs)
	if err != nil {
		return 0, err
	}
	if err := c.awaitSocket(ctx); err != nil {
		return 0, err
	}
	if err := c.mirror(mirror); err != nil {
		return 0, err
	}
	began := time.Now()
	err = c.pull(ctx)
	return time.Since(began), err
}

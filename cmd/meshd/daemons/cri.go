//go:build !lean

package daemons

import (
	"context"
	"errors"

	"google.golang.org/grpc/status"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/meshd-project/meshd/internal/runtimes/cri"
)

// CRI is the path of the socket by which the kubelet and crictl pull with containerd or CRI-O.
// This package talks to the socket itself, because most hosts have no crictl.
type CRI string

// Check implements Puller.
func (c CRI) Check(ctx context.Context) error {
	return c.call(func(conn *cri.Conn) error {
		_, err := conn.Images.ImageFsInfo(ctx, &runtimeapi.ImageFsInfoRequest{})
		return err
	})
}

// Pull implements Puller. A made-up login stands for a pod's pull secret.
func (c CRI) Pull(ctx context.Context, image string, login Login) error {
	var auth *runtimeapi.AuthConfig
	switch login {
	case NoLogin:
		auth = &runtimeapi.AuthConfig{}
	case MadeUpLogin:
		auth = &runtimeapi.AuthConfig{Username: madeUpUser, Password: madeUpPassword}
	}
	return c.call(func(conn *cri.Conn) error { return conn.Pull(ctx, image, auth) })
}

// call calls use with a new connection. Its error is the runtime's own message.
func (c CRI) call(use func(*cri.Conn) error) error {
	conn, err := cri.Dial(string(c))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := use(conn); err != nil {
		return errors.New(status.Convert(err).Message())
	}
	return nil
}

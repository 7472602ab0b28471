package main

import (
	"cmp"
	"context"
	"errors"

	"github.com/meshd-project/meshd/cmd/meshd/unit"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/node/admin/client"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/config"
)

// restartAfterFault is the advice for a service that cannot start.
const restartAfterFault = "correct that, then: sudo systemctl restart meshd"

// checkStoppedService examines the systemd service, if err says that nothing listens at its admin
// address or at the default one. ok is false if the service has nothing to do with err.
func checkStoppedService(ctx context.Context, err error) (c doctor.Check, ok bool) {
	var noNode *client.NoNodeError
	if !errors.As(err, &noNode) {
		return c, false
	}
	service, ok := unit.Find(ctx)
	if !ok {
		return c, false
	}
	addr := adminAddrOf(service)
	if noNode.Addr != addr && noNode.Addr != config.Default().Admin.Addr {
		return c, false
	}
	c.What = "service"
	switch result := service.Check(ctx); {
	case result.Fault != "":
		c.Level, c.Found, c.Do = doctor.Fail, "cannot start: "+result.Fault, restartAfterFault
	case noNode.Addr != addr:
		c.Level, c.Found, c.Do = doctor.Warn, "has another admin address", "give --admin-addr "+addr
	case result.Unchecked != "":
		c.Level, c.Found, c.Do = doctor.Skipped, "is not checked completely", result.Unchecked
	default:
		c.Level, c.Found = doctor.OK, "has valid settings"
	}
	return c, true
}

// adminAddrOf returns the admin address of the service.
func adminAddrOf(service unit.Service) string {
	inFile := ""
	if file, err := readConfig(service.Setting("config")); err == nil && file.values["admin-addr"] != nil {
		inFile = file.values["admin-addr"].Value
	}
	return cmp.Or(service.Setting("admin-addr"), inFile, config.Default().Admin.Addr)
}

// explainStoppedService adds to the error of a command why the service does not respond, if it can tell.
func explainStoppedService(ctx context.Context, err error) error {
	c, ok := checkStoppedService(ctx, err)
	if !ok || c.Level == doctor.OK || c.Level == doctor.Skipped {
		return err
	}
	return errors.Join(err, safetext.Block("The service "+c.Found+"\n-> "+c.Do))
}

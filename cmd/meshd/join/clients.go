package join

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/setup"
	"github.com/meshd-project/meshd/internal/safetext"
)

// clients are the container clients of this host.
type clients struct {
	admin *cli.AdminFlags
	user  user
}

// displayName returns the name of a client as its makers write it.
func displayName(client string) string {
	return cmp.Or(map[string]string{"docker": "Docker", "crio": "CRI-O"}[client], client)
}

// offerSetup offers `meshd setup` for each client that needs it, and reports whether it has run any.
func (c clients) offerSetup(ctx context.Context, yes bool) (ran bool, err error) {
	for _, offer := range setup.FindForJoin(ctx, c.admin).Offers(ctx) {
		name := displayName(offer.Client)
		question := fmt.Sprintf("Make %s on this host pull through meshd? No container is stopped.", name)
		agreed := yes || c.user.agrees(ctx, question, usuallyYes)
		if ctx.Err() != nil {
			return ran, errInterrupted
		}
		if !agreed {
			c.user.tell("To make %s on this host pull through meshd, run: sudo %s", name, commandLine(offer))
			continue
		}
		ran = true
		err = errors.Join(err, c.runSetup(ctx, offer))
	}
	return ran, err
}

func commandLine(offer setup.Offer) string { return cli.ShellLine(offer.Command...) }

// runSetup runs setup and the reloads that it asks for. It shows only setup's notes and the
// registries that setup has allowed, because setup's table is outdated after the reload.
func (c clients) runSetup(ctx context.Context, offer setup.Offer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, self, offer.Command[1:]...)
	cmd.Env = append(os.Environ(), c.admin.Environment()...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w\n%w", commandLine(offer), err, safetext.Block(bytes.TrimSpace(out)))
	}
	c.user.tell("Ran: %s", commandLine(offer))
	for line := range strings.SplitSeq(string(out), "\n") {
		if strings.HasPrefix(line, "note: ") || strings.HasPrefix(line, "allowed for ") {
			c.user.tell("%s", line)
		}
		if step, ok := strings.CutPrefix(line, "then: "); ok {
			err = errors.Join(err, c.takeStep(ctx, step))
		}
	}
	return err
}

// takeStep runs a command that setup has asked for, if it is a reload. A restart may stop
// containers, so the user decides when.
func (c clients) takeStep(ctx context.Context, command string) error {
	unit, isReload := strings.CutPrefix(command, "systemctl reload ")
	if !isReload || runQuietly(ctx, "systemctl", "is-active", unit) != nil {
		c.user.tell("Left for you to do, if the client is running: %s", command)
		return nil
	}
	if err := runQuietly(ctx, "systemctl", "reload", unit); err != nil {
		return err
	}
	c.user.tell("Ran: %s", command)
	return nil
}

package main

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/mounts"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
)

// runCommand is `meshd run`. The flags of a node are described at config.Config; the keys of the
// YAML file are the names of the flags.
type runCommand struct {
	Config    configFlag `env:"MESHD_CONFIG" placeholder:"FILE" help:"YAML file with settings. Its keys are the names of the other settings, without the leading dashes."`
	Node      nodeFlags  `embed:""`
	MinFree   minFree    `env:"MESHD_MIN_FREE" placeholder:"SIZE" help:"Disk space to leave free for other programs, as a size or as a percentage of the disk, such as 15%. The node evicts blobs when less is free. 0 selects the smaller of 1GiB and 5%. Default: 20% on a Kubernetes host (if /var/lib/kubelet exists), otherwise the smaller of 1GiB and 5%."`
	LogLevel  string     `env:"MESHD_LOG_LEVEL" type:"lower" default:"info" enum:"debug,info,warn,error" placeholder:"LEVEL" help:"Lowest level of the messages to log: 'debug', 'info', 'warn' or 'error'. Default: ${default}."`
	LogFormat string     `env:"MESHD_LOG_FORMAT" type:"lower" default:"text" enum:"text,json" placeholder:"FORMAT" help:"Format of the log: 'text', or 'json' for one object per line. Default: ${default}."`
	Check     bool       `help:"Check the settings, and the files and addresses that they name, then exit. The exit code is 0 if a node can start, 1 if it cannot, and 2 if a setting is invalid. The check changes nothing and is safe while a node is running."`
}

// nodeFlags is a config.Config without its methods, because kong would call Validate too early.
type nodeFlags config.Config

// useAsDefaults makes the current values of the flags of `meshd run` their defaults, unless a
// flag's tag has a default.
func useAsDefaults(k *kong.Kong) error {
	for _, f := range runFlags(k.Model) {
		if f.HasDefault || f.Target.IsZero() && !strings.Contains(f.Help, "${default}") {
			continue
		}
		f.HasDefault = true
		switch v := f.Target.Interface().(type) {
		case time.Duration:
			f.Default = units.DurationText(v)
		case []string:
			f.Default = kong.JoinEscaped(v, f.Tag.Sep)
		default:
			f.Default = fmt.Sprint(v)
		}
	}
	return nil
}

// runFlags returns the flags of `meshd run`.
func runFlags(app *kong.Application) []*kong.Flag {
	i := slices.IndexFunc(app.Children, func(cmd *kong.Node) bool { return cmd.Name == "run" })
	return app.Children[i].Flags
}

// config returns the configuration of the node.
func (r *runCommand) config() config.Config {
	c := config.Config(r.Node)
	c.Store.MinFree, c.Store.MinFreeShare = r.MinFree.size, r.MinFree.share
	return c
}

// sourceOf returns where the settings of a parsed `meshd run` come from.
func (r *runCommand) sourceOf(parsed *kong.Context) config.Source {
	source := config.Source{File: string(r.Config)}
	for _, f := range runFlags(parsed.Model) {
		overrides := isOnCommandLine(parsed, f) || hasVariable(f)
		if overrides && isSetting(f) {
			source.Overridden = append(source.Overridden, f.Name)
		}
	}
	return source
}

// rewordedError is an error whose text names settings as the operator gives them.
type rewordedError struct {
	error
	source config.Source
}

func (e rewordedError) Error() string { return strings.Join(e.Lines(), "\n") }

// Lines implements safetext.Multiline. It returns a line for each fault.
func (e rewordedError) Lines() []string {
	faults := strings.Split(safetext.Error(e.error), "\n")
	for i, fault := range faults {
		faults[i] = e.source.Fault(fault)
	}
	return faults
}

func (e rewordedError) Unwrap() error { return e.error }

// Run runs the node until ctx ends.
func (r *runCommand) Run(ctx context.Context, std cli.Streams, env environment, parsed *kong.Context) error {
	c := r.config()
	c.Version = versionText()
	c.Source = r.sourceOf(parsed)
	if err := r.run(ctx, c, std, env); err != nil {
		return rewordedError{err, c.Source}
	}
	return nil
}

func (r *runCommand) run(ctx context.Context, c config.Config, std cli.Streams, env environment) error {
	if err := c.Validate(); err != nil {
		return cli.Usagef("%w", err)
	}
	if err := setupLogs(r.LogLevel, r.LogFormat); err != nil {
		return fmt.Errorf("logs: %w", err)
	}
	for _, w := range env.warnings() {
		log.Warn(w)
	}
	if r.Check {
		return check(ctx, c, std)
	}
	node.LimitHeap()
	// Go reads the system's CAs only once. That must not happen in a burst of pulls, when the node
	// may have no file descriptor to spare.
	_, _ = x509.SystemCertPool()
	// With a stale mount of certs.d, the node would bypass the host's mirrors.
	err := mounts.Find(c.Origin.MirrorsFrom...).Watch(ctx, func(ctx context.Context) error { return node.Run(ctx, c) })
	if errors.Is(err, syscall.EADDRINUSE) && r.nodeAnswers(ctx) {
		return errors.New("meshd runs on this host already: `meshd status` shows what it does, `systemctl restart meshd` restarts the service")
	}
	return err
}

// nodeAnswers reports whether a node is running at the admin address.
func (r *runCommand) nodeAnswers(ctx context.Context) bool {
	var s api.Status
	flags := cli.AdminFlags{AdminAddr: r.Node.Admin.Addr, AdminTokenFile: r.Node.Admin.TokenFile, DataDir: r.Node.DataDir}
	return flags.Do(ctx, http.MethodGet, "/v1/status", nil, &s) == nil && s.PeerID != ""
}

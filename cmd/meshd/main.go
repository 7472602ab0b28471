package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/alecthomas/kong"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/demo"
	"github.com/meshd-project/meshd/cmd/meshd/join"
	"github.com/meshd-project/meshd/cmd/meshd/setup"
	"github.com/meshd-project/meshd/cmd/meshd/sim"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/node/config"
)

// Exit codes of the program.
const (
	exitFailed = 1 // the work failed
	exitUsage  = 2 // the command line, the environment or the file is wrong
)

// commands has a field for each command of the program. kong parses the command line from it.
type commands struct {
	Demo   demo.Command       `cmd:"" group:"start" help:"Try meshd: run a whole mesh and a registry on this host, and pull an image through every node."`
	Invite join.InviteCommand `cmd:"" group:"start" help:"Print an invitation with which other hosts join this host's mesh. It is a secret."`
	Join   join.Command       `cmd:"" group:"start" help:"Join a mesh with an invitation, and make this host's container clients pull through it."`
	Setup  setup.Command      `cmd:"" group:"start" help:"Make docker, containerd, podman or CRI-O on this host pull through meshd, or undo that."`
	Run    runCommand         `cmd:"" group:"start" help:"Run a node: the registry mirror from which this host pulls. All flags are optional."`

	Status statusCommand `cmd:"" group:"look" help:"Show what the node on this host is doing."`
	Doctor doctorCommand `cmd:"" group:"look" help:"Check the node on this host and suggest fixes. The exit code is 1 if a check fails."`
	Pulls  pullsCommand  `cmd:"" group:"look" help:"Show this node's current or past pulls, and where their data came from."`
	Peers  peersCommand  `cmd:"" group:"look" help:"List this node's peers: the other nodes of the mesh."`
	Fleet  fleetCommand  `cmd:"" group:"look" help:"Show the health of all nodes, the registry traffic that they save, or which nodes have an image."`
	Page   pageCommand   `cmd:"" group:"look" help:"Print a link to the node's web page that shows private images and allows changes, and serve it until Ctrl-C."`

	Preheat preheatCommands `cmd:"" group:"content" help:"Make nodes fetch images before anybody pulls them."`
	Pin     pinCommands     `cmd:"" group:"content" help:"Protect images on this node's disk from eviction."`
	Unpin   unpinCommand    `cmd:"" group:"content" help:"Allow a pinned image to be evicted again."`
	Cache   cacheCommands   `cmd:"" group:"content" help:"List or remove what this node has on disk."`
	Get     getCommand      `cmd:"" group:"content" help:"Download files, images or models through the mesh."`
	Limits  limitsCommand   `cmd:"" group:"content" help:"Show or change the rate limits of the node on this host, and of its zone."`

	Key      keyCommands     `cmd:"" group:"trust" help:"Create keys, and rotate the mesh key."`
	Revoke   revokeCommand   `cmd:"" group:"trust" help:"Revoke peers: sign a new revocation list and publish it in the mesh."`
	Evidence evidenceCommand `cmd:"" group:"trust" help:"Show and verify the proofs that peers signed wrong data."`
	CA       setup.CACommand `cmd:"" group:"trust" name:"ca" help:"Print the CA certificate of the node's proxy, or make clients trust it."`

	Sim     sim.Command    `cmd:"" group:"other" help:"Simulate meshes of up to thousands of nodes, and rival systems for comparison."`
	Version versionCommand `cmd:"" group:"other" help:"Print the version."`

	Man manCommand `cmd:"" group:"other" hidden:"" help:"Print the manual page."`

	ShowVersion kong.VersionFlag `name:"version" help:"Print the version."`
}

func main() {
	if err := cleanLogs(); err != nil { // libraries log their errors in every command
		safetext.Fprintf(os.Stderr, "meshd: %v\n", err)
		os.Exit(exitFailed)
	}
	os.Exit(run(os.Args[1:], cli.Streams{Out: os.Stdout, Err: os.Stderr}))
}

// run runs the program with the given arguments and outputs, and returns the exit code.
func run(args []string, std cli.Streams) int {
	std = cli.Streams{Out: safetext.NewWriter(std.Out), Err: safetext.NewWriter(std.Err)}
	blank := unsetBlankVariables()
	var cmds commands
	exited := -1
	parser, err := newParser(&cmds, std, func(code int) { exited = code })
	if err != nil {
		safetext.Fprintf(std.Err, "meshd: %v\n", err)
		return exitFailed
	}
	if complete(parser.Model, std) {
		return 0
	}
	parsed, err := parser.Parse(args)
	if exited >= 0 { // --help
		return exited
	}
	if flag := oneDash(parser.Model, args); err != nil && flag != "" {
		err = cli.Usagef("unknown flag %s, did you mean -%s?", flag, flag)
	}
	if err != nil {
		return usageError(std, cmp.Or(join.CheckArguments(args), err))
	}
	ctx, stop := signalContext(context.Background())
	defer stop()
	parsed.BindTo(ctx, (*context.Context)(nil))
	parsed.Bind(std, environment{blank: blank, known: variables(parser.Model)}, join.ReadSettings(settingsWith))
	if err := parsed.Run(); err != nil {
		var usage *cli.UsageError
		if errors.As(err, &usage) {
			return usageError(std, err)
		}
		safetext.Fprintf(std.Err, "meshd: %v\n", explainStoppedService(ctx, err))
		var coded interface{ ExitCode() int }
		if errors.As(err, &coded) {
			return coded.ExitCode()
		}
		return exitFailed
	}
	return 0
}

func usageError(std cli.Streams, err error) int {
	safetext.Fprintf(std.Err, "meshd: %v\n", err)
	var parse *kong.ParseError
	if errors.As(err, &parse) && parse.Context != nil && parse.Context.Command() == "" {
		fmt.Fprintln(std.Err, "meshd: see meshd --help")
	}
	return exitUsage
}

// newParser returns the command line parser. Default values come from config.Default.
func newParser(cmds *commands, std cli.Streams, exit func(int)) (*kong.Kong, error) {
	defaults := config.Default()
	cmds.Run.Node, cmds.Run.MinFree = nodeFlags(defaults), minFree{defaults.Store.MinFree, defaults.Store.MinFreeShare}
	return kong.New(cmds, append(valueMappers(),
		kong.Name("meshd"),
		kong.Description("A peer-to-peer mirror for container images: every host pulls through its own node, and the nodes share layers, so that the registry sends each layer about once."),
		kong.UsageOnError(),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true, WrapUpperBound: 120}),
		kong.ExplicitGroups(commandGroups),
		kong.Help(printHelp),
		kong.Writers(std.Out, std.Err),
		kong.Exit(exit),
		kong.PostBuild(useAsDefaults),
		kong.PostBuild(groupByTopic),
		kong.Vars{
			"version": versionLine(), "admin_addr": defaults.Admin.Addr, "data_dir": defaults.DataDir,
		},
	)...)
}

// settingsWith returns the settings that `meshd run` has with some flags.
func settingsWith(flags []string) (config.Config, error) {
	var cmds commands
	parser, err := newParser(&cmds, cli.Streams{Out: io.Discard, Err: io.Discard}, func(int) {})
	if err == nil {
		_, err = parser.Parse(append([]string{"run"}, flags...))
	}
	return cmds.Run.config(), err
}

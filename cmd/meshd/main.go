package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/alecthomas/kong"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/demo"
	"github.com/meshd-project/meshd/cmd/meshd/setup"
	"github.com/meshd-project/meshd/cmd/meshd/sim"
	"github.com/meshd-project/meshd/node"
)

// Exit codes of the program.
const (
	exitFailed = 1 // the work failed
	exitUsage  = 2 // the command line, the environment or the file is wrong
)

// commands has a field for each command of the program. kong parses the command line from it.
type commands struct {
	Run      runCommand      `cmd:"" help:"Run a node: the registry mirror from which this host pulls. All flags are optional."`
	Demo     demo.Command    `cmd:"" help:"Run a whole mesh and a registry on this host, pull an image through every node, and print where the bytes came from."`
	Status   statusCommand   `cmd:"" help:"Show what the node on this host is doing."`
	Peers    peersCommand    `cmd:"" help:"List this node's peers: the other nodes of the mesh."`
	Pulls    pullsCommand    `cmd:"" help:"Show this node's current or past pulls, and where their data came from."`
	Fleet    fleetCommand    `cmd:"" help:"Show the health of all nodes, the registry traffic that they save, or which nodes have an image."`
	Preheat  preheatCommands `cmd:"" help:"Make nodes fetch images before anybody pulls them."`
	Pin      pinCommands     `cmd:"" help:"Protect images on this node's disk from eviction."`
	Unpin    unpinCommand    `cmd:"" help:"Allow a pinned image to be evicted again."`
	Cache    cacheCommands   `cmd:"" help:"List or remove what this node has on disk."`
	Doctor   doctorCommand   `cmd:"" help:"Check the node on this host and suggest fixes. The exit code is 1 if a check fails."`
	Limits   limitsCommand   `cmd:"" help:"Show the rate limits of the node on this host, or change them until it restarts."`
	Get      getCommand      `cmd:"" help:"Download files, images or models through the mesh."`
	CA       setup.CACommand `cmd:"" name:"ca" help:"Print the CA certificate of the node's proxy, or make clients trust it."`
	Setup    setup.Command   `cmd:"" help:"Configure a container client on this host to pull through meshd, or undo that."`
	Evidence evidenceCommand `cmd:"" help:"Show and verify the proofs that peers signed wrong data."`
	Revoke   revokeCommand   `cmd:"" help:"Revoke peers: sign a new revocation list and publish it in the mesh."`
	Key      keyCommands     `cmd:"" help:"Create keys, and rotate the mesh key."`
	Sim      sim.Command     `cmd:"" help:"Simulate meshes of up to thousands of nodes, and rival systems for comparison."`
	Version  versionCommand  `cmd:"" help:"Print the version."`

	Man manCommand `cmd:"" hidden:"" help:"Print the manual page."`

	ShowVersion kong.VersionFlag `name:"version" help:"Print the version."`
}

func main() {
	os.Exit(run(os.Args[1:], cli.Streams{Out: os.Stdout, Err: os.Stderr}))
}

// run runs the program with the given arguments and outputs, and returns the exit code.
func run(args []string, std cli.Streams) int {
	blank := unsetBlankVariables()
	var cmds commands
	exited := -1
	parser, err := newParser(&cmds, std, func(code int) { exited = code })
	if err != nil {
		fmt.Fprintf(std.Err, "meshd: %v\n", err)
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
		return usageError(std, err)
	}
	ctx, stop := signalContext(context.Background())
	defer stop()
	parsed.BindTo(ctx, (*context.Context)(nil))
	parsed.Bind(std, environment{blank: blank, known: variables(parser.Model)})
	if err := parsed.Run(); err != nil {
		var usage *cli.UsageError
		if errors.As(err, &usage) {
			return usageError(std, err)
		}
		fmt.Fprintf(std.Err, "meshd: %v\n", err)
		var coded interface{ ExitCode() int }
		if errors.As(err, &coded) {
			return coded.ExitCode()
		}
		return exitFailed
	}
	return 0
}

func usageError(std cli.Streams, err error) int {
	fmt.Fprintf(std.Err, "meshd: %v\n", err)
	var parse *kong.ParseError
	if errors.As(err, &parse) && parse.Context != nil && parse.Context.Command() == "" {
		fmt.Fprintln(std.Err, "meshd: see meshd --help")
	}
	return exitUsage
}

// newParser returns the command line parser. Default values come from node.Default.
func newParser(cmds *commands, std cli.Streams, exit func(int)) (*kong.Kong, error) {
	defaults := node.Default()
	cmds.Run.Node, cmds.Run.MinFree = nodeFlags(defaults), minFree{defaults.Store.MinFree, defaults.Store.MinFreeShare}
	return kong.New(cmds, append(valueMappers(),
		kong.Name("meshd"),
		kong.Description("A peer-to-peer mirror for container images: every host pulls through its own node, and the nodes share layers, so that the registry sends each layer about once."),
		kong.UsageOnError(),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 120}),
		kong.Writers(std.Out, std.Err),
		kong.Exit(exit),
		kong.PostBuild(useAsDefaults),
		kong.PostBuild(groupByTopic),
		kong.Vars{
			"version": versionLine(), "mirror_addr": defaults.Mirror.Addr, "admin_addr": defaults.Admin.Addr, "data_dir": defaults.DataDir,
		},
	)...)
}

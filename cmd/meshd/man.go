package main

import (
	"fmt"
	"os"

	"github.com/alecthomas/kong"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/usage"
)

type manCommand struct{}

// Run prints the manual page.
func (manCommand) Run(ctx *kong.Context, std cli.Streams) error {
	return usage.WriteMan(std.Out, ctx.Model, versionText())
}

// complete prints the completions of a command line if a shell has started the program for that
// purpose, and reports whether it has. bash does so after `complete -C meshd meshd`.
func complete(app *kong.Application, std cli.Streams) bool {
	line, ok := os.LookupEnv("COMP_LINE")
	if !ok {
		return false
	}
	for _, word := range usage.Complete(app, line) {
		fmt.Fprintln(std.Out, word)
	}
	return true
}

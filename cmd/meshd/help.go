package main

import "github.com/alecthomas/kong"

// commandGroups are the headings of --help.
var commandGroups = []kong.Group{
	{Key: "start", Title: "First steps:"},
	{Key: "look", Title: "See how it works:"},
	{Key: "content", Title: "Images, models and files:"},
	{Key: "trust", Title: "Keys and trust:"},
	{Key: "other", Title: "Other commands:"},
}

// printHelp prints --help. Only the list of all commands has groups: kong would put a command's
// subcommands under the heading of that command.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if ctx.Selected() != nil {
		for _, cmd := range ctx.Model.Children {
			cmd.Group = nil
		}
	}
	return kong.DefaultHelpPrinter(options, ctx)
}

// Command meshd runs a node of a container image mesh and controls nodes. Its first use is `meshd
// run`: a pull-through mirror that shares with other hosts what it pulls.
//
// This package parses the command line and calls the packages that do the work:
//
//	main.go                all commands, exit codes; help.go groups them for --help
//	run.go, config.go      meshd run: flags, environment and YAML file become a config.Config
//	topics.go              the groups of its settings, for --help and docs/configuration.md
//	client.go              querying the admin API of a node, for most other commands
//	runcheck.go            meshd run --check
//	verdict.go             the first lines of meshd status, and why a node is alone
//	nonode.go              why no node responds, with package unit
//	get.go                 meshd get, with package get
//	preheat.go, pin.go...  each has the command of its name
//	values.go, lists.go    how the values of flags are read
//	logs.go, signals.go    logging, and stopping on SIGINT and SIGTERM
//	logoutput.go           the formats of the log
//
// `meshd demo` is in package demo, and `meshd sim` in package sim. `meshd invite` and `meshd join`
// are in package join, `meshd setup` and `meshd ca` in package setup. Package cli has what all of
// them share. Package daemons asks dockerd and containerd how they run.
//
// Commands print with safetext.Fprintf, because most of what they show comes from other hosts.
//
// A setting is taken from its flag, else from its environment variable (MESHD_*), else from the
// file, else from config.Default. The program exits with 0 on success, 1 if the work failed, and 2
// if the command line, the environment or the file is wrong. `meshd get` has more codes (package
// get).
package main

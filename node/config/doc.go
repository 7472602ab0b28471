// Package config is the configuration of a node. The tags of Config describe each setting once: its flag,
// environment variable, key in the file and help text, from which also the manual page is made. The
// checks find mistakes before the node starts. The package opens no files and no connections.
// source.go makes advice name a setting where the operator gives it: as a flag, or in the file.
package config

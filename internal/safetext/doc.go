// Package safetext keeps text from elsewhere from steering a terminal or a spreadsheet. Such text
// comes from registries, peers, hubs, file servers and scenario files. No other package cleans text
// for its output.
//
// A control character is shown as its escape, such as \u001b. JSON has the same escapes, so JSON
// keeps its value.
//
//	Line, Cell  line.go    clean one value
//	Fprintf     print.go   cleans the arguments, so that they cannot add lines or columns
//	NewWriter   writer.go  cleans all that a command writes, but for line breaks and tabs
package safetext

// Package client sends requests to the admin API of a node, for the commands of meshd. It
// connects by HTTP, HTTPS or unix socket, and returns error responses as *admin.Error. It does not
// retry or follow redirects, and limits the time and size of answers. A Client may be used
// concurrently.
//
// The token goes only to a listener that has proven to be the node; see send.go.
package client

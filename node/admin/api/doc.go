// Package api has the handlers of the admin API, and the types of its JSON. Package admin decides
// who may call them.
package api

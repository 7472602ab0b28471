package api

import "github.com/meshd-project/meshd/seed/preheat"

// hiddenName stands in place of the name of a private image, for clients that may only read.
const hiddenName = "(shown with the admin token)"

// hidePrivate removes from a job everything that reveals the name or the content of a private
// image. Until the image is resolved, nobody knows whether it is private.
func hidePrivate(j preheat.Job) preheat.Job {
	if j.Digest != "" && !j.Private {
		return j
	}
	return preheat.Job{
		ID: j.ID, Image: hiddenName, Platforms: j.Platforms, Scope: j.Scope, State: j.State, Private: j.Private,
		Created: j.Created, Updated: j.Updated, Bytes: j.Bytes, Total: j.Total,
	}
}

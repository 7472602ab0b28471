package names

import (
	"context"
	"net/http"

	"github.com/meshd-project/meshd/mirror/origin"
)

// reportPull lets a registry that counts pulls see that a client has got a manifest. The client
// does not wait for that. If the report fails, a later pull tries again.
func (r *Resolver) reportPull(q Query, doc Document) {
	if q.Head || r.lastFailure(q.caller()) != nil {
		return
	}
	if !r.registries.NotePull(q.Ref, doc.Digest, doc.Summary.Parts) {
		return
	}
	request := origin.Request{
		Ref: q.Ref, Path: "manifests/" + q.Reference(), Header: http.Header{"Accept": {q.Accept}}, Authorization: q.Auth, Runtime: q.Runtime,
	}
	r.renewals.start(hashOf("pull "+ManifestName(q.Ref, doc.Digest).String()), func(ctx context.Context) error {
		err := r.registries.ReportPull(ctx, request, doc.Digest)
		if isRefusal(err) { // a policy may block only downloads
			r.refused(ctx, q, r.classify(ctx, q.Auth, q.Name, err))
		}
		if err != nil {
			log.Debugw("pull not reported to the registry", "ref", q.String(), "origin", q.Registry, "err", err)
		}
		return err
	})
}

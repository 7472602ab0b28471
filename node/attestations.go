package node

import (
	"context"
	"slices"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/copies"
)

// announceDemand tells the seeds if this host's Docker needs attestations, until ctx is done. The node
// knows that from Docker's settings, or else from its first request for referrers.
func (n *node) announceDemand(ctx context.Context) error {
	resolver, registries := n.names.resolver, []string{oci.DockerHub, n.upstream.defaultRegistry}
	for _, r := range n.cfg.Origin.Registries {
		registries = append(registries, r.Host)
	}
	registries = slices.Compact(registries)
	return copies.AnnounceDemand(ctx, n.mesh.host, func() bool {
		if slices.ContainsFunc(registries, n.upstream.hostMirrors.DockerAsksForReferrers) {
			resolver.ExpectDocker()
		}
		return resolver.NeedsAttestations()
	})
}

// fetchAttestation completes an image that this seed has copied, within the budget for its registry.
func (n *node) fetchAttestation(ctx context.Context, attestation oci.Image, private bool) error {
	return n.names.resolver.InBackground(ctx, attestation.Ref, private, func() error {
		return n.preheat.jobs.FetchAttestation(ctx, attestation, private)
	})
}

package swarm

// For tests of package swarm_test.
const (
	LastResort = lastResort
	ClaimRetry = claimRetry
	Handover   = handoverTime
)

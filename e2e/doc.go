// Package e2e has no code: this text describes the end-to-end tests in its folders. They run the
// real meshd binary, a real registry and real clients as processes on loopback addresses.
// Each folder tests one subject:
//
//	sample    the short path of `make test`: one copy, a private image, an outage, a restart
//	mesh      pulls through many nodes, ranges, restarts, rate limits
//	networks  NAT, firewalls, new addresses, dead hosts and splits, in network namespaces;
//	          seeds that stand in for the registry
//	clients   dockerd, containerd, podman, buildah, skopeo, crane, regctl, oras-go and curl:
//	          pull, push, login, proxy, `meshd setup`
//	runtimes  Docker, containerd and podman with their default paths, in namespaces:
//	          plain `meshd setup`, its undo, attested images in an outage
//	hosts     drawn hosts with a private registry: setup breaks nothing, and doctor names each
//	          bypass (`make hosts`); builders and CI jobs
//	security  private images, refused requests, change of the mesh key, revoked nodes
//	cache     what is on a node's disk: names, pins, containerd's content, full disks
//	seeds     preheat, Harbor, notifications of pushes, storage in a bucket
//	files     `meshd get` and the gateway for files
//	models    models and datasets of a hub, with its clients
//	compare   each pull twice, directly and through meshd, from odd registries and with odd clients
//	faults    a peer, the registry or a client fails in one known way
//	outage    containerd pulls while the registry is away, limits requests or has lost an image
//	lazy      containers run from eStargz images, through stargz-snapshotter
//	release   the packages and the image of `make release`, an upgrade of a running mesh
//	chaos     random faults, a mixed day with an operator, and members that lie
//	          (`make chaos`, docs/dev/testing.md)
//	worlds    drawn sources, hosts and clients: no pull is worse than without meshd (`make worlds`)
//	kube      the Helm chart in a Kubernetes cluster (`make kube`)
//	lab       `meshd sim lab`: real processes on a simulated network
//	bench     benchmarks (`make bench`, docs/dev/performance.md)
//
// Without -run, `go test` runs only the tests whose names begin with TestSample. They need neither
// root nor an installed program. To run a whole folder or one test:
//
//	go test ./e2e/clients -run .
//	go test ./e2e/clients -run TestSetupDocker -v
//
// A test is skipped, and says so, if it needs a program that is not installed, an earlier
// release that a shallow clone lacks, or root. If MESHD_REQUIRE_ALL is set, it fails instead.
// The Makefile sets it for root. As root on Debian, .ci/install installs the programs.
//
// Run at most two folders at a time, as `make e2e` does: four tests of each run at once, and each test
// starts many processes. Every test has its own network 127.A.B.0/24, so nodes can use their usual ports.
//
// The other folders are shared by the tests:
//
//	harness   starts processes, nodes, registries, file servers and clients
//	crowd     thousands of light members, among which real nodes run
//	formats   data directories that releases have written, and the program that makes them
//	member    connects to nodes as if it were a node
//	liar      a program: the member that lies
//	distribution  a program: the registry of the samples
//	tools     programs that need libraries of clients; a module of its own
//	table     the table that benchmarks print
//	testkit, testlog  for unit tests; testkit also says which of them are long
package e2e

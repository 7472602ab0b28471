// Package e2e has no code: this text describes the end-to-end tests in its folders. They run the
// real meshd binary, Debian's docker-registry and real clients as processes on loopback addresses.
// Each folder tests one subject:
//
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
// To run one folder or one test:
//
//	go test ./e2e/clients
//	go test ./e2e/clients -run TestSetupDocker -v
//
// A test is skipped, and says so, if it needs a program that is not installed, an earlier
// release that a shallow clone lacks, or root. If MESHD_REQUIRE_ALL is set, it fails instead.
// `make test` sets it for root. As root on Debian, .ci/install installs the programs.
//
// Run one folder at a time (`go test -p 1 ./e2e/...`): four of its tests run at once, and each starts
// many processes. Every test has its own network 127.A.B.0/24, so nodes can use their usual ports.
//
// The other folders are shared by the tests:
//
//	harness   starts processes, nodes, registries, file servers and clients
//	crowd     thousands of light members, among which real nodes run
//	member    connects to nodes as if it were a node
//	liar      a program: the member that lies
//	tools     programs that need libraries of clients; a module of its own
//	table     the table that benchmarks print
//	testkit, testlog  for unit tests
package e2e

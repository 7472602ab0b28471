// Package lab runs scenarios of package netsim with real meshd processes, to find out how accurate
// the simulator is. It uses the same scenario file and the same random choices, and shows both
// results in the same table.
//
// # What is real
//
// Every host is a `meshd run` in a network namespace of its own. Every zone is a bridge in another
// namespace. The registry runs in this process and listens in one more. Clients are plain HTTP
// clients inside the hosts' namespaces. They pull through 127.0.0.1:65001 and check every digest.
// All connections use the kernel's TCP with cubic. It is set for each route, because the machine's
// default may need a packet scheduler that a namespace lacks (bbr without fq).
//
// The network card of a host is a veth pair with a token bucket (tbf) at both ends. Packets between
// zones, and between a zone and the registry, go through a router in this process. It has a TUN
// device for each zone and for the registry. Its fabric delays each packet by half the round trip
// and limits the rates of the zones' pipes, of pairs of zones, and of the registry's egress. A run
// of TCP segments that the kernel sends as one frame, up to 64 KiB, passes or is lost as a whole.
// Within a zone the kernel's own delay is the only one: some hundredths of a millisecond.
//
// With Options.Chain the hosts run a chain of plain caching proxies instead of nodes: a baseline
// that shows what the links can carry. With Options.Proxies such a proxy takes the place of each
// seed, and the hosts of its zone pull through it. With Options.Direct the hosts run nothing, and
// clients pull from the registry.
//
// RunContest compares meshd with other systems. containerd pulls the image on each host, through
// nodes, through Spegel, through a caching proxy for each zone, or from the registry. The image
// comes from NewImage, whose layers take as long to unpack as real ones.
//
// WithStage gives a benchmark the network and the registry, to run programs of its own choice.
//
// RunForecast checks package plan. After the scenario's rollout it plans another one from what a node
// says, and then carries that one out.
//
// # What is counted
//
// The scenario starts as soon as all nodes are ready and know each other. Times run from the
// arrival of a host's client. The registry counts the bytes of blobs that it wrote to connections.
// The router counts the bytes that enter a zone, in two ways: all IP packets; and the TCP payload
// to and from data ports and the registry, which is pieces with their HTTP and TLS, and
// retransmissions. The table shows the second count, which matches the simulator's. The router
// also counts what each zone's link carries and drops in each direction. The nodes report where
// their bytes came from and how many were duplicates; the reports of killed nodes are lost.
//
// # Cleaning up
//
// Namespaces have no names: the kernel removes them with their links and devices when the last
// process in them ends. Child processes are killed when their parent ends, even if the parent was
// killed. If the lab is killed with SIGKILL, only the directory with the nodes' data stays; the
// next run removes it. Several labs may run at a time, as far as the CPU allows.
//
// # What it refuses
//
// Check refuses scenarios with parts that the lab cannot reproduce with real processes: liars,
// warm disks, lost packets, constants of the swarm policy, a registry that goes away or does not
// support ranges, hosts that cannot be dialled, and more nodes than a machine can run.
// The lab ignores the constants of the
// simulator's model (delays, mesh, network, and all of processors but their count). It needs Linux
// and root.
package lab

//go:build linux

package hosts

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// host describes how a machine was configured before meshd came.
type host struct {
	engine
	registry string // the name of the registry that the user works with, apart from Docker Hub
	trust    trust
	egress   egress
	login    bool // at registry
	sudo     bool // an ordinary user runs meshd's commands with sudo
}

// engine is a runtime in one version.
type engine struct {
	generation harness.Generation
	client     string // its name in doctor's rows
	store      store  // only Docker has a choice
	rootless   bool   // an ordinary user runs it, with a registries.conf of her own
}

// family returns the engine's name in `meshd setup`.
func (e engine) family() string {
	if e.client == "nerdctl" {
		return "containerd"
	}
	return e.client
}

type store string

const (
	classicStore    store = "classic store"
	containerdStore store = "containerd's store"
)

var newDocker = engine{generation: harness.Current, client: "docker", store: containerdStore}

// engines has newDocker twice, because setup has the most to do for it.
var engines = []engine{
	newDocker,
	{generation: harness.Current, client: "containerd"},
	{generation: harness.Current, client: "nerdctl"},
	{generation: harness.Current, client: "docker", store: classicStore},
	{generation: harness.Current, client: "podman"},
	{generation: harness.Current, client: "podman", rootless: true},
	newDocker,
	{generation: harness.Debian, client: "containerd"},
	{generation: harness.Debian, client: "docker", store: classicStore},
	{generation: harness.Debian, client: "podman"},
	{generation: harness.Debian, client: "podman", rootless: true},
}

// trust says why the runtime accepts the registry.
type trust string

const (
	systemCA trust = "CA in the system's store"
	certsDir trust = "CA in certs.d"
	insecure trust = "no TLS"
)

// egress says how the runtime reaches registries.
type egress string

const (
	direct        egress = "direct"
	proxyInEnv    egress = "proxy in the environment"
	proxyInConfig egress = "proxy in daemon.json"
	hubCache      egress = "cache for Docker Hub"
	registryCache egress = "cache for the registry"
)

// draw returns the host of a seed. Consecutive seeds take the engines in turn.
func draw(seed uint64) host {
	r := rand.New(rand.NewPCG(seed, 0))
	h := host{engine: engines[seed%uint64(len(engines))]}
	h.login = r.IntN(4) > 0
	h.registry = pick(r, harbor, harbor, harborWithPort, harborWithPort, harborWithoutTLS, hub)
	switch h.registry {
	case hub:
		h.trust = systemCA
	case harborWithoutTLS:
		h.trust = insecure
	default:
		h.trust = pick(r, systemCA, certsDir, certsDir)
	}
	ways := []egress{direct, direct, proxyInEnv, hubCache}
	if h.client == "docker" && h.generation == harness.Current {
		ways = append(ways, proxyInConfig)
	}
	if h.store != classicStore && h.registry != hub {
		ways = append(ways, registryCache)
	}
	h.egress = pick(r, ways...)
	h.sudo = h.rootless || r.IntN(2) == 0
	return h
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (h host) behindProxy() bool { return h.egress == proxyInEnv || h.egress == proxyInConfig }

func (h host) cachesRegistry() bool {
	return h.egress == registryCache || h.egress == hubCache && h.registry == hub
}

// values names each choice that was made for the host.
func (h host) values() []string {
	name := strings.TrimSpace(fmt.Sprintf("%s %s %s", h.generation, h.client, h.store))
	if h.rootless {
		name += " without root"
	}
	values := []string{
		name, h.registry, string(h.trust), string(h.egress), fmt.Sprint("login: ", h.login), fmt.Sprint("sudo: ", h.sudo),
	}
	switch {
	case h.rootless && (h.egress == hubCache || h.egress == registryCache):
		values = append(values, "the user's own mirror")
	case h.client == "nerdctl" && h.trust == certsDir && h.login:
		values = append(values, "nerdctl's login with the company's CA")
	}
	return values
}

func (h host) String() string { return strings.Join(h.values(), ", ") }

// fixedSeeds are the hosts of `make e2e`.
var fixedSeeds = []uint64{4, 8, 13, 16, 17, 20, 21, 25, 34, 44, 139}

func TestFixedSeedsCoverEachValue(t *testing.T) {
	seen := map[string]bool{}
	for _, seed := range fixedSeeds {
		for _, value := range draw(seed).values() {
			seen[value] = true
		}
	}
	for seed := range uint64(1000) {
		for _, value := range draw(seed).values() {
			if !seen[value] {
				t.Errorf("no fixed seed has %q; seed %d has it", value, seed)
			}
			seen[value] = true
		}
	}
}

# meshd: `make help` lists the targets. Go (see go.mod) and make are all that `build` and `demo` need.
GO      ?= go
BIN     := bin/meshd
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
LDFLAGS := -s -w -X main.version=$(VERSION)
FUZZTIME ?= 20s
CHAOS_TIME ?= 5m
CHAOS_SEED ?= new
HISTORIES ?= 10000
WORLDS ?= 300
HOSTS ?= 60
CHAOS_TESTS ?= TestChaos|TestWorlds|TestLiars|TestMixedDay|TestGiantHasLargestPiecesAndItsDigest
BENCH ?= .
ARCHS ?= amd64 arm64
# The packages of unit tests, and of end-to-end tests. The simulations only compute, on a virtual clock.
E2E_HELPERS := ./e2e/table ./e2e/testkit ./e2e/testlog
UNITS = $(shell $(GO) list ./... | grep -v /e2e) $(E2E_HELPERS)
E2E = $(filter-out $(addprefix %,$(E2E_HELPERS:.%=%)),$(shell $(GO) list ./e2e/...))
SIMULATIONS = $(filter %/netsim %/netsim/explore %/netsim/whole,$(UNITS))
# The end-to-end packages that have samples for `make test`, and the programs that those run.
SAMPLES = $(sort $(dir $(shell grep -l '^func TestSample' ./e2e/*/*_test.go)))
SAMPLE_PROGRAMS := ./cmd/meshd ./e2e/distribution github.com/google/go-containerregistry/cmd/crane
RIVALS := github.com/spegel-org/spegel github.com/containerd/containerd/v2/cmd/containerd ./cripull
RIVAL_TAGS := no_btrfs,no_devmapper,no_zfs
# As root the long tests install what they need, and a test that cannot run is a failure.
ifeq ($(shell id -u),0)
export MESHD_REQUIRE_ALL ?= 1
endif

# All targets but race compile with the same settings, so that each package is compiled once.
export CGO_ENABLED = 0
export GOFLAGS += -trimpath

.DEFAULT_GOAL := help
.PHONY: help build release demo sim-goals sim-whole lab quick test test-all long-units long-simulations e2e-rest unit unit-rest simulations chart race fuzz programs last-release e2e kube chaos worlds hosts histories bench lint vuln tidy generate check clean

help: ## Show this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-10s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## Build bin/meshd
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/meshd

release: ## Build packages, archives and a container image for Linux in dist/ (VERSION=v1.2.0, ARCHS="amd64 arm64")
	GO='$(GO)' VERSION='$(VERSION)' LDFLAGS='$(LDFLAGS)' ARCHS='$(ARCHS)' deploy/release

# The demo has neither buckets nor plots: without their libraries its first build takes half the time.
demo: ## Run a whole mesh on this machine and pull an image through every node (ARGS="--nodes 8")
	CGO_ENABLED=0 $(GO) build -tags lean -trimpath -ldflags '$(LDFLAGS)' -o bin/meshd-lean ./cmd/meshd
	./bin/meshd-lean demo $(ARGS)

sim-goals: build ## Simulate every scenario that has goals and print what is reached (ARGS="--quick --baseline")
	./$(BIN) sim goals $(ARGS)

# Only a test binary can have a virtual clock.
sim-whole: ## Run scenarios with whole nodes on a virtual clock, beside the policy alone (ARGS="rollout --plot pictures")
	$(GO) test -c -vet=off -o bin/whole.test ./netsim/whole
	./bin/whole.test -test.timeout 0 -test.run '^TestCommandLine$$' -- $(or $(ARGS),--help)

lab: build ## Run the lab scenarios as real processes, beside the simulator and caching proxies, or compare meshd with Spegel (Linux, root; ARGS="--runs 3 lab-3x7", ARGS="--rival spegel")
	$(if $(findstring --rival,$(ARGS)),$(GO) build -C e2e/tools -ldflags='-s -w' -tags $(RIVAL_TAGS) -o ../../bin/rivals/ $(RIVALS))
	./$(BIN) sim lab $(ARGS)
	$(if $(ARGS),,./$(BIN) sim lab --proxies --no-chain unequal-sites)

quick: ## Check and test the packages that differ from main, without long tests (BASE=HEAD~3 for another commit)
	@GO='$(GO)' .ci/quick $(BASE)

# Without -run, `go test` leaves out the long tests; `-run .` runs all. See docs/dev/testing.md.
# Many tests wait, so more packages than there are processors run at a time. The two slowest begin.
test: ## Run the unit tests and a short end-to-end path: minutes, without root or an installation
	$(GO) build -ldflags '-s -w' -o bin/e2e/ $(SAMPLE_PROGRAMS)
	MESHD_E2E_BUILT=1 $(GO) test -vet=off -p 4 -timeout 30m ./node ./exchange $(SAMPLES) $(UNITS)
	@echo 'Passed. Left out: real runtimes, namespaces, upgrades, packages, the browser, the chart and long simulations; `make test-all` runs them.'

test-all: test long-units long-simulations chart e2e-rest ## Run every test, also with real runtimes and upgrades (as root: installs what they need)

# These targets and chart run what `make test` leaves out.
long-units:
	GO=$(GO) .ci/long $(filter-out $(SIMULATIONS),$(UNITS))

long-simulations:
	GO=$(GO) .ci/long $(SIMULATIONS)

e2e-rest: E2E_FLAGS = -skip '^TestSample'
e2e-rest: e2e

chart:
	$(GO) test -C deploy/helm .

unit: ## Run all unit tests, the long ones too
	$(GO) test -vet=off -timeout 60m -run . $(UNITS)

unit-rest:
	$(GO) test -vet=off -timeout 30m -run . $(filter-out $(SIMULATIONS),$(UNITS))

simulations:
	$(GO) test -vet=off -timeout 60m -run . $(SIMULATIONS)

# exchange/swarm has no goroutines, and two tests cover those of netsim. `make unit` runs all tests of both.
race: export CGO_ENABLED = 1
race: ## Run the tests with the race detector, without the long ones
	GO=$(GO) .ci/race $$($(GO) list ./... | grep -Ev '/e2e|/exchange/swarm$$|/netsim$$')
	GO=$(GO) GOFLAGS='$(GOFLAGS) -run=^(TestSameSeedSameResult|TestRecord)$$' .ci/race ./netsim

fuzz: ## Fuzz every fuzz target for FUZZTIME (20s) each
	@set -e; for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz' || true); do \
	    echo "$$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) $$p; \
	  done; done

# What the end-to-end tests run.
programs:
	$(GO) build -ldflags '-s -w' -o bin/e2e/ $(SAMPLE_PROGRAMS) ./e2e/liar
	$(GO) build -C e2e/tools -ldflags '-s -w' -o ../../bin/e2e/ ./cripull ./containerdpull ./stargzd ./estargz \
	  github.com/regclient/regclient/cmd/regctl github.com/versity/versitygw/cmd/versitygw github.com/moby/buildkit/cmd/buildkitd
	GO=$(GO) .ci/runtimes

last-release:
	$(GO) test -vet=off -count=1 -timeout 60m -run '^TestLastReleaseBuilds$$' ./e2e/harness

e2e: programs ## Run only the end-to-end tests: registry, dockerd, containerd, podman, buildah, skopeo, crane and more
	@.ci/install
	MESHD_E2E_BUILT=1 $(GO) test -vet=off -count=1 -p 2 -timeout 30m -run . $(E2E_FLAGS) $(E2E)

kube: ## Run the Helm chart in a real Kubernetes cluster (Linux, root, micromamba; takes some minutes)
	@.ci/install kube
	$(GO) test -vet=off -tags kube -count=1 -v -timeout 1h -run '^TestKube$$' ./e2e/kube

chaos: ## Random faults and a mixed day for CHAOS_TIME (5m), liars of every kind, new worlds; CHAOS_SEED replays them (docs/dev/testing.md)
	@.ci/install
	MESHD_CHAOS_TIME=$(CHAOS_TIME) MESHD_CHAOS_SEED=$(CHAOS_SEED) MESHD_WORLDS=$(WORLDS) \
	  $(GO) test -count=1 -v -p 1 -timeout 90m -run '^($(CHAOS_TESTS))$$' ./e2e/chaos ./e2e/worlds

worlds: ## Compare pulls with direct ones in WORLDS (300) worlds, from the seed CHAOS_SEED on (docs/dev/testing.md)
	@.ci/install
	MESHD_WORLDS=$(WORLDS) MESHD_CHAOS_SEED=$(CHAOS_SEED) $(GO) test -vet=off -count=1 -timeout 3h -run '^TestWorlds$$' ./e2e/worlds

hosts: programs ## Set meshd up on HOSTS (60) drawn hosts, from the seed CHAOS_SEED on (root; docs/dev/testing.md)
	@.ci/install
	MESHD_E2E_BUILT=1 MESHD_HOSTS=$(HOSTS) MESHD_CHAOS_SEED=$(CHAOS_SEED) \
	  $(GO) test -vet=off -count=1 -timeout 3h -run '^TestHosts$$' ./e2e/hosts

histories: ## Check who gets what in HISTORIES (10000) histories, from the seed CHAOS_SEED on (docs/dev/testing.md)
	$(GO) test -vet=off -count=1 -timeout 3h -run '^TestHistories$$' ./e2e/histories -rapid.checks $(HISTORIES) -rapid.seed $(CHAOS_SEED:new=0)

bench: ## Measure speed, CPU and memory beside curl, nginx and a Go file server; prints tables (docs/dev/performance.md)
	@.ci/install bench
	$(if $(filter . Plane,$(BENCH)),$(GO) test -count=1 -run '^$$' -bench Plane -benchtime 5x -timeout 60m ./exchange)
	$(if $(filter . ThinLink,$(BENCH)),$(GO) test -count=1 -run '^$$' -bench ThinLink -benchtime 5x ./exchange/dataport)
	$(GO) test -count=1 -run '^$$' -bench '$(BENCH)' -benchtime 3x -timeout 120m ./e2e/bench

SHA256X2 := exchange/store/sha256x2

lint: ## Check format, vet and staticcheck
	@out=$$($(GO) tool gofumpt -l .); [ -z "$$out" ] || { echo "gofumpt would change:"; echo "$$out"; exit 1; }
	$(GO) vet ./...
	GOOS=darwin GOARCH=arm64 $(GO) vet ./...
	$(GO) build -tags lean ./node ./netsim
	$(GO) tool staticcheck ./...
	$(GO) vet -tags kube ./e2e/kube/...
	$(GO) vet -C e2e/tools ./...
	$(GO) vet -C deploy/helm .
	$(GO) vet -C deploy/tools ./...
	$(GO) vet -C $(SHA256X2)/gen .
	lint=$$($(GO) tool -n staticcheck) && cd $(SHA256X2)/gen && $$lint .
	$(GO) run -C $(SHA256X2)/gen . | cmp - $(SHA256X2)/lanes_amd64.s

vuln: ## Look the dependencies up in the Go vulnerability database (needs the network)
	$(GO) tool govulncheck ./...

tidy: ## Tidy go.mod
	$(GO) mod tidy

generate: ## Rewrite what is generated: assembly, deploy/kubernetes.yaml and the reference in docs/configuration.md
	asm=$$($(GO) run -C $(SHA256X2)/gen .) && printf '%s\n' "$$asm" > $(SHA256X2)/lanes_amd64.s
	$(GO) test ./cmd/meshd -run TestReferenceOfSettingsIsCurrent -update
	$(GO) test -C deploy/helm -run TestPlainManifests -update

check: test-all lint race kube ## What CI runs

clean: ## Remove build output
	rm -rf bin dist

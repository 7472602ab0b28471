package node

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/meshd-project/meshd"

// allowed lists, for each package, the packages of this module that it may import. Imports run
// downwards only: cmd -> node -> {mirror, seed, dht, exchange} -> exchange/{swarm, wire, store}.
// The test fails for a package that is not listed, so that whoever adds one decides on its place.
var allowed = map[string][]string{
	"cmd/meshd":         {"cmd/meshd/cli", "cmd/meshd/daemons", "cmd/meshd/demo", "cmd/meshd/get", "cmd/meshd/join", "cmd/meshd/setup", "cmd/meshd/sim", "cmd/meshd/unit", "cmd/meshd/usage", "node", "node/admin", "node/admin/client", "node/api", "node/config", "node/history", "node/page", "node/trust", "exchange", "exchange/store", "seed/file", "seed/origin", "seed/preheat"},
	"cmd/meshd/cli":     {"node/admin/client", "node/api", "node/config", "node/doctor"},
	"cmd/meshd/join":    {"cmd/meshd/cli", "cmd/meshd/setup", "cmd/meshd/unit", "node/admin", "node/api", "node/bootstrap", "node/config", "node/doctor", "node/p2p"},
	"cmd/meshd/get":     {"cmd/meshd/cli", "mirror/gateway", "mirror/hub", "node", "seed/file", "seed/platform", "seed/preheat"},
	"cmd/meshd/demo":    {"cmd/meshd/cli", "mirror/hub/hubtest", "netsim/testbed", "node"},
	"cmd/meshd/daemons": {},
	"cmd/meshd/setup":   {"cmd/meshd/cli", "cmd/meshd/daemons", "node", "node/doctor", "seed/origin"},
	"cmd/meshd/sim":     {"cmd/meshd/cli", "netsim", "netsim/explore", "netsim/lab", "netsim/plan", "netsim/testbed", "node", "node/admin/client"},
	"cmd/meshd/unit":    {"cmd/meshd/daemons", "node/config"},
	"cmd/meshd/usage":   {},
	"node": {
		"node/admin", "node/api", "node/bootstrap", "node/catalog", "node/clientmetrics", "node/config", "mirror/backend", "node/doctor", "node/evidence",
		"mirror/files", "mirror/files/reads", "node/fleet", "node/history", "node/hostimages", "node/logins", "node/migrate", "node/otlp", "node/outdated", "node/p2p", "node/page", "node/reach", "node/tags", "node/topology", "node/trust", "node/zonesource",
		"mirror", "mirror/content", "mirror/grants", "mirror/names", "mirror/gateway", "mirror/hub", "mirror/ollama", "mirror/proxy", "seed", "seed/copies", "seed/tunnel", "seed/file", "seed/harbor", "seed/keep", "seed/notify", "seed/origin", "seed/preheat", "seed/route", "seed/storage", "seed/unpack",
		"dht", "dht/gossip", "exchange", "exchange/pace", "exchange/store", "exchange/swarm", "exchange/tracing", "exchange/wire",
	},
	"node/api": {
		"node/admin", "node/catalog", "node/clientmetrics", "node/config", "mirror/backend", "node/doctor", "node/evidence", "mirror/files", "node/fleet",
		"node/history", "node/p2p", "node/tags", "node/topology", "node/trust", "node/zonesource", "mirror", "mirror/gateway", "mirror/names", "seed/keep", "seed/notify",
		"seed/origin", "seed/preheat", "seed/storage", "dht", "dht/gossip", "exchange", "exchange/pace", "exchange/store",
	},
	"node/doctor": {
		"node/bootstrap", "node/config", "node/outdated", "node/p2p", "node/reach", "node/topology", "node/trust", "node/zonesource", "seed/keep", "seed/origin", "seed/preheat", "seed/storage", "seed/unpack", "exchange", "exchange/store",
	},
	"node/config": {
		"node/bootstrap", "node/p2p", "node/topology", "node/zonesource", "mirror/proxy", "seed/file", "seed/notify",
		"seed/origin", "seed/preheat", "seed/route", "seed/storage", "dht/gossip",
	},
	"node/bootstrap":           {"node/p2p", "node/topology"},
	"node/zonesource":          {"node/topology", "dht/gossip"},
	"node/p2p":                 {"exchange/pace"},
	"node/reach":               {"node/p2p", "node/topology"},
	"node/history":             {"exchange"},
	"node/fleet":               {"node/bootstrap", "node/history", "node/outdated", "node/p2p", "node/topology", "seed/keep"},
	"node/hostimages":          {"exchange/store", "seed/origin"},
	"node/logins":              {"seed/origin"},
	"node/migrate":             {"exchange/store", "mirror/hub", "mirror/names", "seed/preheat"},
	"node/evidence":            {"exchange"},
	"node/tags":                {"mirror/grants", "mirror/names"},
	"node/catalog":             {"exchange/store"},
	"node/topology":            {"dht/gossip", "node/p2p"},
	"node/admin":               {},
	"node/clientmetrics":       {"mirror/hub"},
	"node/otlp":                {"exchange/tracing"},
	"node/outdated":            {"node/p2p", "exchange/wire"},
	"node/page":                {"node/admin"},
	"node/trust":               {},
	"node/admin/client":        {"node/admin"},
	"mirror":                   {"exchange", "exchange/store", "exchange/swarm", "mirror/content", "mirror/grants", "mirror/names", "mirror/send", "seed/origin"},
	"mirror/content":           {"exchange", "exchange/pace", "exchange/store", "exchange/swarm", "mirror/send", "seed/file", "seed/origin"},
	"mirror/backend":           {"mirror/content", "mirror/files", "mirror/hub", "mirror/names", "seed/keep", "seed/origin", "seed/preheat", "exchange", "exchange/store", "exchange/swarm", "exchange/wire"},
	"mirror/files":             {"exchange", "exchange/store", "exchange/swarm", "exchange/wire", "mirror/content", "mirror/files/reads", "mirror/gateway", "mirror/hub", "mirror/send", "seed/file", "seed/route"},
	"mirror/files/reads":       {"exchange/store"},
	"mirror/names":             {"mirror/send", "mirror/grants", "seed/origin", "seed/platform"},
	"mirror/grants":            {},
	"mirror/grants/grantstest": {},
	"mirror/outcome":           {},
	"mirror/gateway":           {"mirror/send"},
	"mirror/hub":               {"mirror/names", "mirror/gateway"},
	"mirror/hub/hubtest":       {},
	"mirror/ollama":            {},
	"mirror/proxy":             {"mirror", "mirror/names", "seed/origin", "seed/route"},
	"mirror/send":              {},
	"seed":                     {"exchange", "exchange/store"},
	"seed/origin":              {"seed/route"},
	"seed/origin/origintest":   {},
	"seed/storage":             {"exchange", "exchange/store", "exchange/swarm"},
	"seed/file":                {"seed/origin", "seed/route"},
	"seed/copies":              {"seed/origin"},
	"seed/tunnel":              {"seed/origin"},
	"seed/route":               {},
	"seed/harbor":              {"seed/notify", "seed/preheat"},
	"seed/keep":                {"seed/preheat"},
	"seed/notify":              {"seed/preheat"},
	"seed/preheat":             {"exchange/store", "exchange/swarm", "exchange/wire", "seed/platform", "seed/unpack"},
	"seed/platform":            {},
	"seed/unpack":              {},
	"dht":                      {},
	"dht/gossip":               {},
	"dht/hosttest":             {},
	"exchange":                 {"exchange/control", "exchange/dataport", "exchange/pace", "exchange/readorder", "exchange/swarm", "exchange/tracing", "exchange/wire", "exchange/store"},
	"exchange/control":         {"exchange/swarm", "exchange/wire"},
	"exchange/dataport":        {"exchange/pace", "exchange/swarm", "exchange/wire"},
	"exchange/pace":            {"exchange/swarm"},
	"exchange/readorder":       {"exchange/swarm"},
	"exchange/wire":            {"exchange/swarm"},
	"exchange/store":           {"exchange/store/sha256x2"},
	"exchange/store/sha256x2":  {},
	"exchange/swarm":           {},
	"exchange/tracing":         {},
	"exchange/swarm/swarmtest": {"exchange/swarm"},
	"netsim":                   {"exchange/swarm", "exchange/swarm/swarmtest", "exchange/wire", "netsim/quantity", "netsim/report", "netsim/rival", "netsim/spec", "netsim/vnet"},
	"netsim/quantity":          {},
	"netsim/report":            {"netsim/quantity"},
	"netsim/spec":              {"exchange/swarm", "netsim/quantity", "netsim/report"},
	"netsim/vnet":              {"exchange/swarm", "netsim/report", "netsim/spec", "netsim/quantity"},
	"netsim/rival":             {"exchange/swarm", "netsim/report", "netsim/spec", "netsim/vnet"},
	"netsim/lab":               {"netsim", "netsim/plan", "netsim/testbed"},
	"netsim/plan":              {"exchange/swarm", "netsim"},
	"netsim/explore":           {"exchange/swarm", "netsim"},
	"netsim/whole":             {"dht/gossip", "exchange/control", "netsim", "netsim/report", "netsim/spec", "netsim/whole/memnet", "node", "node/p2p", "seed/origin"},
	"netsim/whole/memnet":      {},
	"netsim/testbed":           {},
	"e2e":                      {},
	"e2e/bench":                {},
	"e2e/cache":                {},
	"e2e/chaos":                {},
	"e2e/clients":              {},
	"e2e/compare":              {"seed/origin/origintest"},
	"e2e/crowd":                {"exchange/control", "exchange/swarm", "exchange/wire", "node/p2p"},
	"e2e/distribution":         {},
	"e2e/faults":               {},
	"e2e/files":                {},
	"e2e/formats":              {"mirror/hub/hubtest", "seed/origin/origintest"},
	"e2e/formats/write":        {"e2e/formats", "mirror/hub/hubtest", "netsim/testbed", "seed/origin/origintest"},
	"e2e/harness":              {"e2e/table", "e2e/testkit", "exchange/store", "exchange/swarm", "netsim/testbed"},
	"e2e/histories":            {},
	"e2e/lab":                  {},
	"e2e/lazy":                 {},
	"e2e/liar":                 {"dht", "dht/gossip", "e2e/member", "exchange", "exchange/store", "exchange/swarm", "exchange/wire"},
	"e2e/member":               {},
	"e2e/mesh":                 {},
	"e2e/models":               {"mirror/hub/hubtest"},
	"e2e/networks":             {},
	"e2e/outage":               {},
	"e2e/hosts":                {},
	"e2e/runtimes":             {},
	"e2e/page":                 {"node/page"},
	"e2e/release":              {},
	"e2e/sample":               {},
	"e2e/security":             {},
	"e2e/seeds":                {},
	"e2e/worlds":               {},
	"e2e/table":                {},
	"e2e/testkit":              {},
	"e2e/testlog":              {},
}

// isHelper reports whether every package of this module may import a package. Helpers import nothing but
// each other.
func isHelper(pkg string) bool {
	return strings.HasPrefix(pkg, "internal/") || pkg == "mirror/outcome"
}

// cidUsers are the packages that may import go-cid. All others name content by digest.
var cidUsers = []string{"dht"}

func TestImportsRunDownwards(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.ImportPath}}{{range .Imports}} {{.}}{{end}}`, module+"/...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		pkg := strings.TrimPrefix(fields[0], module+"/")
		may, ok := allowed[pkg]
		if !ok && !isHelper(pkg) {
			t.Errorf("%s is not in the table", pkg)
			continue
		}
		for _, imp := range fields[1:] {
			inner, ours := strings.CutPrefix(imp, module+"/")
			if ours && !slices.Contains(may, inner) && !isHelper(inner) {
				t.Errorf("%s must not import %s", pkg, inner)
			}
			if imp == "github.com/ipfs/go-cid" && !slices.Contains(cidUsers, pkg) {
				t.Errorf("%s must not import go-cid: use digests", pkg)
			}
		}
	}
}

package setup

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
)

// fromBestToWorst orders the ways.
var fromBestToWorst = []Way{Mesh, NotChecked, AfterReload, Bypass, Fail}

func worseWay(a, b Way) Way {
	return fromBestToWorst[max(slices.Index(fromBestToWorst, a), slices.Index(fromBestToWorst, b))]
}

// printRoutes prints a row for each registry, and then the commands that fix the routes. If the
// host has several clients, the row shows the worst of their routes.
func printRoutes(out io.Writer, routes []Route) {
	var registries, clients []string
	for _, r := range routes {
		registries = append(registries, r.Registry)
		clients = append(clients, r.who())
	}
	namesClients := len(sortedSet(clients)) > 1

	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "REGISTRY\tPUBLIC\tPRIVATE\tWHY")
	for _, registry := range sortedSet(registries) {
		own := slices.DeleteFunc(slices.Clone(routes), func(r Route) bool { return r.Registry != registry })
		public, private := Mesh, Mesh
		for _, r := range own {
			public = worseWay(public, r.PublicWay)
			private = worseWay(private, r.PrivateWay)
		}
		var reasons []string
		for _, r := range own {
			if r.PublicWay == public && r.reason() != "" {
				reasons = append(reasons, r.reasonOfClient(namesClients))
			}
		}
		safetext.Fprintf(w, "%s\t%s\t%s\t%s\n", registry, public, private, cmp.Or(strings.Join(reasons, "; "), "-"))
	}
	w.Flush()
	printRemedies(out, routes)
}

// reasonOfClient returns the reason, after the client's name unless that is clear.
func (r Route) reasonOfClient(isOneOfSeveral bool) string {
	isClear := !isOneOfSeveral && r.who() == r.Client
	if isClear || strings.HasPrefix(r.reason(), r.who()+" ") {
		return r.reason()
	}
	return r.who() + ": " + r.reason()
}

func printRemedies(out io.Writer, routes []Route) {
	var printed []string
	for _, r := range routes {
		line := fmt.Sprintf("for %s: %s", r.Registry, r.Remedy())
		if r.PrivateWay == Bypass && r.PublicWay != Bypass {
			line = fmt.Sprintf("for private images of %s: %s", r.Registry, r.Remedy())
		}
		waits := r.PrivateWay == AfterReload || r.Variant == serviceVariant && r.PublicWay == AfterReload
		if r.Remedy() == r.unproved.command {
			line = "to check the routes: " + r.Remedy()
		}
		if waits {
			line = fmt.Sprintf("for %s: %s", r.who(), r.Remedy())
		}
		isLastStep := waits && r.Command != "" && r.User == "" // printNextStep prints it
		if r.Remedy() != "" && !isLastStep && !slices.Contains(printed, line) {
			printed = append(printed, line)
			safetext.Fprintf(out, "%s\n", line)
		}
	}
}

// printClients says for each client whether any of its requests has reached the mirror.
func printClients(out io.Writer, routes []Route) {
	best := make(map[string]Route)
	for _, r := range routes {
		if old, ok := best[r.who()]; !ok || worseWay(old.PublicWay, r.PublicWay) != r.PublicWay {
			best[r.who()] = r
		}
	}
	for _, who := range slices.Sorted(maps.Keys(best)) {
		switch best[who].PublicWay {
		case Mesh:
			safetext.Fprintf(out, "%s uses the mirror\n", who)
		case AfterReload:
			safetext.Fprintf(out, "%s does not use the mirror yet. After the reload, run: meshd doctor\n", who)
		case NotChecked:
			safetext.Fprintf(out, "it is not checked whether %s uses the mirror\n", who)
		}
	}
}

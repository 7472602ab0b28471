package names

import (
	"context"
	"slices"
	"sync"
)

// option is a version of a tag that a client may have in an outage.
type option struct {
	Meaning
	private bool // the client may also have copies with private names
	// onlyConfirmed means that such a copy of a layer counts only if the registry has confirmed it
	// to this node, see confirmBlob.
	onlyConfirmed bool
}

// grantCheck reports whether the registry has allowed a version to a client. private means that it
// has allowed the version to the client's credentials, and not to everybody.
type grantCheck func(Meaning) (private, ok bool)

// versionInOutage returns the version of a name that a client gets after an error of the registry.
// The result itself gives no access. If the client may have no version at all, the result is the
// newest version.
func (r *Resolver) versionInOutage(ctx context.Context, q Query, cause error, granted grantCheck) Meaning {
	all := r.candidates(q.Name)
	if len(all) == 1 {
		return all[0]
	}
	var options []option
	for _, m := range all {
		private, ok := granted(m)
		if vr, vouched := r.vouchedReportFor(ctx, q.Auth, q.Name, m.Version, cause); vouched && q.by == client {
			m.Target = vr.Target
			options = append(options, option{Meaning: m, private: private || vr.private})
		} else if ok {
			options = append(options, option{Meaning: m, private: private, onlyConfirmed: !r.SharesGrants()})
		}
	}
	switch len(options) {
	case 0:
		return all[0]
	case 1:
		return options[0].Meaning
	}
	stocks := r.stocksOf(ctx, q.Name, options)
	oldest := options[len(options)-1]
	given := !r.records.get(q.Name).Given.IsZero() && oldest.isSameVersion(all[len(all)-1])
	return options[choose(stocks, given)].Meaning
}

// stocksOf returns how much the mesh has of each option. It looks no further if the first is complete.
func (r *Resolver) stocksOf(ctx context.Context, n Name, options []option) []stock {
	stocks := make([]stock, len(options))
	stocks[0] = r.stockOf(ctx, n, options[0])
	if stocks[0].level == complete {
		return stocks
	}
	var all sync.WaitGroup
	for i := 1; i < len(options); i++ {
		all.Go(func() { stocks[i] = r.stockOf(ctx, n, options[i]) })
	}
	all.Wait()
	return stocks
}

// choose returns the position of the newest complete version. stocks begins with the newest
// version.
//
// If no version is complete, clients may still need only a part: some files of a model, or the
// ranges of a lazy pull. Then the version with the most parts wins. lastGiven says that a client
// of this host was given the last version in stocks. That version wins a tie, because the client
// may still have the rest.
func choose(stocks []stock, lastGiven bool) int {
	for _, wanted := range []stockLevel{complete, lacksAttestations} {
		if i := slices.IndexFunc(stocks, func(s stock) bool { return s.level == wanted }); i >= 0 {
			return i
		}
	}
	best := 0
	last := len(stocks) - 1
	for i, s := range stocks {
		if s.parts > stocks[best].parts {
			best = i
		}
	}
	if lastGiven && stocks[last].parts == stocks[best].parts {
		return last
	}
	return best
}

// Package names decides what a name means, and whether a client may have it. It does so for pulls,
// preheats, pins, kept images and meshd doctor --outage, and for images, referrers and models. The
// [Resolver] repeats what the registry said, and derives nothing. docs/dev/access.md has the rules,
// docs/dev/outage.md has their details, and e2e/histories checks them.
//
// # What it remembers
//
// A [Record] says what a [Name] stood for. The ledger says what the registry has allowed and refused
// to each caller. Of a permission and a refusal, the newer one counts.
//
// The node saves its records and the responses to anonymous clients, and reports them to other
// nodes. Package grants saves the responses to credentials. These responses and private records
// are shared only if the operator wants it.
//
// # The order of sources
//
//  1. A recent response: within Config.GrantTTL for a digest, and TagTTL or TagShare for a tag.
//  2. The registry. The next sources count only if it is down (down.go).
//  3. A record of this node or of a trusted one.
//  4. For Config.Vouch, the report of a trusted node. It does not count after a 429. For a pinned or
//     kept image it also counts after a 404.
//  5. A trusted node that still reaches the registry.
//
// # Who gets what
//
// A grant is a permission that no refusal has ended. It is fresh for Config.GrantTTL. Then it is stale,
// until it has expired after Config.StaleTTL (anonymous) or Config.StalePrivateTTL (login). TestTable in
// package mirror reads this table, and tries each row on a node without peers:
//
//	| granted to | grant is | who asks         | registry says   | gets it |
//	| nobody     | -        | login, anonymous | 200             | yes     |
//	| nobody     | -        | login, anonymous | refusal, outage | no      |
//	| login      | fresh    | login            | refusal, outage | yes     |
//	| login      | stale    | login            | 200, outage     | yes     |
//	| login      | stale    | login            | refusal         | no      |
//	| login      | expired  | login            | refusal, outage | no      |
//	| login      | any      | other, anonymous | refusal, outage | no      |
//	| login      | any      | elsewhere        | refusal, outage | no      |
//	| anonymous  | fresh    | anonymous        | refusal, outage | yes     |
//	| anonymous  | stale    | login, anonymous | 200, outage     | yes     |
//	| anonymous  | stale    | login, anonymous | refusal         | no      |
//	| anonymous  | expired  | login, anonymous | refusal, outage | no      |
//	| anonymous  | any      | elsewhere        | refusal, outage | no      |
//
// "other" has another login. "elsewhere" has the same, but names another repository or registry.
//
// The table also holds for the ranges that lazy pullers read. But their grant is renewed in the
// background, and they give up on the registry sooner (ranges.go).
//
// # Files in reading order
//
//	name.go          Name and Caller
//	resolver.go      Resolver; interfaces.go has what it needs
//	records.go       what each name stands for
//	ledger.go        who may have what; clock.go dates the entries
//	learn.go         turns the registry's responses into records and entries of the ledger
//	uncovered.go     extends the record of a stored manifest to its blobs, when one is requested
//	tokenage.go      which tokens renew a permission, and the date that it gets
//	refusals.go      how far a refusal reaches; overheard.go takes those of downloads and the proxy
//	password.go      whether a 401 covers the registry
//	logins.go        what is saved of credentials; sharedgrants.go has what other nodes get of it
//	manifest.go      the order of sources, for a tag or digest
//	platforms.go     asks about the platform of an index for a client that has the image
//	askmanifest.go   asks the registry; document.go reads its response, copies.go keeps the bytes
//	                 and caches what was parsed of them
//	ask.go           shares requests about digests, and caches denials
//	down.go          when a registry counts as down
//	outage.go        sources 3 to 5; vouch.go has source 4
//	choose.go        which image of a tag serves; stock.go finds out what the mesh has of each
//	contacts.go      about which registries this node asks its peers, and asks for them
//	witness.go       asks trusted nodes, and answers other nodes; report.go has what they say
//	news.go          what makes a trusted node ask the registry
//	budget.go        limits the requests that no client waits for
//	blob.go          may a caller read this blob, and with which credentials is it fetched?
//	readblob.go      opens and sends a blob that a caller may read
//	ranges.go        blob.go for lazy pullers, who cannot wait; renewals.go asks in the background
//	public.go        is it public, although it was read with credentials?
//	limits.go        when credentials help although the registry has not asked for any
//	ownway.go        sends a client to the registry itself if this node cannot connect
//	ownproxy.go      the same at once, for a client that has a proxy which this node lacks
//	reportpull.go    lets Harbor count a pull that the mesh has served
//	referrers.go     lists of referrers and of tags
//	attestations.go  the two ways in which Docker asks for referrers
//	model.go         the order of sources, for models; hubresponse.go records the hub's responses
//	modellists.go    stores and finds the lists of their files
//	lookup.go        resolves names for preheats and kept images
//	pins.go          what is stored with a pin; upkeep.go renews its records
//	saved.go         what the next run needs; migrate.go converts what earlier releases saved
//	known.go         the names in the list of the cache
//	outagecheck.go   OutageCheck, which runs meshd doctor --outage
package names

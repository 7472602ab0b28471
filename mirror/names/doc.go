// Package names decides what a name means, and whether a client may have it. It does so for pulls,
// preheats, pins, kept images and meshd doctor --outage, and for images, referrers and models. A copy
// on this disk or in the mesh is never a reason to serve it: the registry decides, and the [Resolver]
// remembers its responses. e2e/histories/spec_test.go is the specification.
//
// # What it remembers
//
// A [Record] says what a [Name] stood for when the registry last responded, to anybody. The record of a
// tag also has earlier versions. In an outage, a client gets the newest version that the mesh has
// completely, but never an older one than a client of this host was given.
//
// The ledger says what the registry has allowed and refused to each caller. Of a permission and a
// refusal, the newer one counts. A permission has the date of the token that was used to get it. A
// 404 counts for one name, a 401 for the repository, and a wrong password for the whole registry.
// A 403 or 412 counts for one image if the registry still allows another, and otherwise for the
// repository. Each refusal counts only for the credentials that got it.
//
// The node saves its records and the responses to anonymous clients, and shares them with other
// nodes. Package grants saves the responses to credentials. These responses and private records
// are shared only if the operator wants it.
//
// # The order of sources
//
//  1. A recent response: within Config.GrantTTL, TagTTL or TagShare.
//  2. The registry. The next sources count only in an outage: no response, a 5xx or a 429.
//  3. A response that this node or a trusted one remembers.
//  4. For Config.Vouch, the report of a trusted node. It does not count after a 429. For a pinned or
//     kept image it also counts after a 404.
//  5. A trusted node that still reaches the registry; for a digest, a public copy in the mesh.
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
// # Ranges
//
// The table also holds for the ranges that lazy pullers read. But their grant is renewed in the
// background before it is stale, and they give up on the registry sooner. A range waits for the
// renewal of a stale grant for half a second, or for 2 s with a login. Other requests wait for
// [StalePatience]. A range does not wait at all if the last renewal has met an outage within
// Config.GrantTTL. If a refusal arrives after the wait, it counts from then on.
//
// # More rules
//
//   - A grant for a manifest covers the config, the layers and the manifests that it names. When
//     these grants are no longer fresh in the middle of a pull, one question renews all of them.
//   - In an outage, credentials that have read a private repository also get the images that
//     others have pulled from it, unless these are refused to them, deleted or blocked. We say that
//     such credentials have a repository grant.
//   - containerd sends its credentials only after a challenge. So in an outage it is challenged before
//     it gets an earlier version of a tag, if credentials may have a grant for a newer version.
//     BuildKit is not challenged, because that may fail a build without a password.
//   - For Config.RefusalTTL, a 401 answers all questions about the repository with these credentials,
//     and a 403 the same question.
//   - A refusal in the form of a web page may come from a firewall or a sign-in page. It counts as
//     an outage if it is a 404 or about content that was public, unless the registry answers at /v2/.
//   - A blob is public if the registry serves it to anonymous clients. Then it is fetched and
//     shared without credentials, whoever asks. A private blob is fetched with the client's
//     credentials, and the mesh keeps the blobs of each registry apart.
//   - Registries may accept manifests that name the blobs of other repositories. So the registry
//     has to confirm a private blob or manifest itself once. That holds in an outage too, unless the
//     mesh has a public copy.
//   - A 429 concerns only the credentials that got it. After one to an anonymous request, logins
//     are used for public content too.
//   - A blob is prefetched only for a caller with a fresh grant. That gives no access: the request
//     is checked when it comes.
//
// # Files in reading order
//
//	name.go             Name and Caller
//	resolver.go         Resolver; interfaces.go has what it needs
//	records.go          what each name stands for; versions.go has the earlier versions of a tag
//	ledger.go           who may have what; clock.go dates the entries
//	learn.go            turns the registry's responses into records and entries of the ledger
//	tokenage.go         which tokens renew a permission, and the date that it gets
//	refusals.go         how far a refusal reaches; overheard.go takes those of downloads and of the proxy
//	password.go         whether a 401 covers the registry; barred.go has the 403 that may be for one host
//	logins.go           what is saved of credentials; sharedgrants.go has what other nodes get of it
//	repositorygrants.go which credentials get the other images of a repository in an outage
//	repositoryimages.go which images they get
//	manifest.go         the order of sources, for a tag or digest
//	askmanifest.go      asks the registry; document.go reads its response, copies.go keeps the bytes
//	ask.go              asks once for all who wait, and decides when an outage has begun
//	outage.go           sources 3 to 5; vouch.go has source 4
//	choose.go           which version of a tag serves; stock.go finds out what the mesh has of each
//	witness.go          asks trusted nodes, and answers other nodes; report.go has what they say
//	news.go             what makes a trusted node ask the registry
//	budget.go           limits the requests that no client waits for
//	blob.go             may a caller read this blob, and with which credentials is it fetched?
//	readblob.go         opens and sends a blob that a caller may read
//	ranges.go           blob.go for lazy pullers, who cannot wait; renewals.go asks in the background
//	public.go           is it public, although it was read with credentials?
//	limits.go           when credentials help although the registry has not asked for any
//	ownway.go           sends a client to the registry itself if this node cannot connect
//	ownproxy.go         the same at once, for a client that has a proxy which this node lacks
//	reportpull.go       lets Harbor count a pull that the mesh has served
//	referrers.go        lists of referrers and of tags
//	attestations.go     the two ways in which Docker asks for referrers
//	model.go            the order of sources, for models; hubresponse.go records the hub's responses
//	modellists.go       stores and finds the lists of their files
//	lookup.go           resolves names for preheats and kept images
//	pins.go             what is stored with a pin; upkeep.go keeps it from expiring
//	saved.go            what the next run needs
//	known.go            the names in the list of the cache
//	outagecheck.go      Drill, which runs meshd doctor --outage
package names

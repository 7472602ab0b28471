// Package access decides which client may read which manifest or blob. A copy on this disk or in
// the mesh is never a reason to serve it: the registry decides, and [Rules] remembers its answers.
//
// # Who gets what
//
// A grant is the registry's yes to one login, or to anonymous clients, for one digest in one
// repository. It is fresh for Config.GrantTTL. Then it is stale, until it has expired after
// Config.StaleTTL (anonymous) or Config.StalePrivateTTL (login). An outage is no answer, a 5xx or a
// 429. TestTable reads this table and tries each row:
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
// The table holds for the ranges that lazy pullers read too. But their grant is renewed in the
// background before it is stale, and "no answer" takes less time. Ranges wait for the renewal of a
// stale grant for half a second, or 2 s with a login, where other requests wait for [StalePatience].
// They do not wait at all if the last renewal has met an outage within Config.GrantTTL. A refusal
// that comes later counts from then on.
//
// # Vouching
//
// The one exception is for repositories that Config.Vouch names. There the [Word] of a trusted node
// lets every client read an image: in an outage other than a 429, and after a 404 or 410 if the node
// has pinned or kept the image. It never counts against a 401 or 403.
//
// # More rules
//
//   - A grant for a manifest covers the config, the layers and the manifests that it names. When
//     these grants are no longer fresh in the middle of a pull, one question renews all of them.
//   - A refusal (401, 403, 404, 410) removes the grant. A 401 is cached for the whole repository
//     with these credentials, a 403 for the one question, both for Config.RefusalTTL. A 401 to
//     a login also ends its stale grants in that repository. So does a 401 to anonymous clients for
//     something that they could read before.
//   - A refusal in the form of a web page may come from a firewall or a sign-in page. It counts as
//     an outage if it is a 404 or about content that was public, unless the registry answers at /v2/.
//   - A blob is public if the registry serves it to anonymous clients. Then it is fetched and
//     shared without credentials, whoever asks. A private blob is fetched with the client's
//     credentials, and the mesh keeps the blobs of each registry apart.
//   - Registries may accept manifests that name the blobs of other repositories. So the registry
//     has to confirm a private blob or manifest itself once. That holds in an outage too.
//   - A 429 concerns only the credentials that got it. After one to an anonymous request, logins
//     are used for public content too.
//   - A blob is prefetched only for a caller with a fresh grant. That gives no access: the request
//     is checked when it comes.
//
// All of this is in memory only and bounded. Credentials are kept as salted hashes.
//
// # Files in reading order
//
//	rules.go         Rules and what they need
//	grants.go        the table of grants, and questions that memory alone answers
//	manifest.go      may a caller read this manifest? Takes the registry's answers about manifests
//	blob.go          may it read this blob, and with which credentials is the blob fetched?
//	ask.go           asks the registry once for all who wait, and falls back in an outage
//	ranges.go        the same for lazy pullers, who cannot wait; renewals.go asks in the background
//	ownway.go        sends a client to the registry itself if this node cannot connect
//	public.go        may anonymous clients read a repository?
//	limits.go        when a login helps although the registry has not asked for one
//	vouch.go         when trusted nodes answer in the registry's place
//	drill.go         a copy of the rules for which the registry is away
//	errors.go        tells refusals from outages
//	logins.go        which registry gets a login that was given for the mirror's name
//	repositories.go  the same rules for package hub; parts.go for its single files
package access

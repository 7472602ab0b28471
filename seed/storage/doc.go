// Package storage copies the blobs that a seed has completed to a bucket. Seeds read blobs that
// are not on their disks from there, before they ask a registry.
//
// Bucket implements store.Backend, the interface for remote storage of blobs, with an object store
// (S3, GCS, Azure or a directory, by gocloud.dev/blob). It has this layout:
//
//	blobs/ALG/HEX         the content of a blob
//	blobs/ALG/HEX.meta    its store.Outline, written last: without it the blob does not exist
//	claims/ALG/HEX        a seed is writing the blob; other seeds may take over after claimTTL
//
// ALG and HEX are those of a name (names.go). It depends on the registry, and on whether the blob is
// public.
//
// Tier connects a bucket (any store.Backend) with the store of a seed. It writes completed blobs to
// the bucket (writethrough.go), and reads from the bucket before it asks a registry
// (readthrough.go). The local disk serves as the cache in front. Several seeds may share a bucket,
// and a blob is written once.
//
// # Trust
//
// Content from a bucket is verified like that from a registry: each piece against the outline
// before any of it is passed on, and the whole blob against its digest. A blob that fails is read
// from the registry from then on. A private blob is only read for fetches with credentials for its
// registry. Earlier releases named a public blob by its digest alone; such an object serves only
// the registries that Tier.MayUseBare allows. Only seeds should have access to the bucket.
// Readers can read every blob, and writers can make a seed sign wrong pieces, until the
// whole blob is checked. The credentials for the bucket come from the provider's usual places,
// never from the URL. Private blobs are written only with Tier.WritePrivate.
//
// # Failures
//
// Every request has a time limit, and every transfer a minimum rate. After a failure, the bucket
// gets no requests for a pause that doubles up to maxPause. Meanwhile seeds work as without a
// bucket. Blobs that are still to be written stay on disk and are found again, also after a
// restart. Tier.State reports what is wrong.
//
// All methods are safe for concurrent use.
package storage

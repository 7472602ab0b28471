//go:build !lean

package storage

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	"gocloud.dev/blob"
	"gocloud.dev/gcerrors"

	"github.com/meshd-project/meshd/exchange/store"
)

const (
	metaExt  = ".meta"
	claimTTL = 15 * time.Minute // older claims are ignored: their seeds must have stopped

	minPart     = 8 << 20 // bytes of a part of an upload
	maxParts    = 10000   // of an upload, at S3
	maxParallel = 5       // parts that are sent at a time, if they are small
)

// Bucket is a store.Backend in an object store.
type Bucket struct {
	name      string       // in the object store
	remote    *blob.Bucket // nil if dir is set
	dir       *directory   // nil unless the bucket is in a directory
	claimText []byte       // content of this seed's claims, different from all others
}

// Check validates the URL of a bucket without contacting it.
func Check(text string) error {
	u, err := url.Parse(text)
	if err != nil {
		return errors.New("not a URL") // err would quote it, secrets included
	}
	switch {
	case u.User != nil || u.Query().Has("awssecret") || u.Query().Has("access_key"):
		return errors.New("a URL must not hold credentials: give them to the provider's SDK (environment, file, instance role)")
	case u.Scheme == "file" && strings.HasPrefix(u.Path, "/") && u.Host == "":
		return nil
	case blob.DefaultURLMux().ValidBucketScheme(u.Scheme) && u.Scheme != "file" && u.Host != "":
		return nil
	}
	return fmt.Errorf("%q is not s3://BUCKET, gs://BUCKET, azblob://CONTAINER or file:///DIR", u.Redacted())
}

// Open returns the bucket at a URL of gocloud.dev/blob. It does not contact the object store,
// which may be down for now.
func Open(ctx context.Context, text string) (*Bucket, error) {
	if err := Check(text); err != nil {
		return nil, err
	}
	u, _ := url.Parse(text)
	b := &Bucket{name: u.Host, claimText: []byte("a seed is writing this blob: " + rand.Text() + "\n")}
	var err error
	if u.Scheme == "file" {
		b.dir = newDirectory(u)
		if _, err = b.dir.open(ctx); errors.Is(err, errNotMounted) {
			err = nil // it may be mounted later
		}
	} else {
		b.remote, err = blob.OpenBucket(ctx, u.String())
	}
	if err != nil {
		return nil, fmt.Errorf("bucket %s: %w", u.Redacted(), hideSecrets(err))
	}
	return b, nil
}

// bucket returns the bucket for a request.
func (b *Bucket) bucket(ctx context.Context) (*blob.Bucket, error) {
	if b.dir != nil {
		return b.dir.open(ctx)
	}
	return b.remote, nil
}

// Close closes the connections.
func (b *Bucket) Close() error {
	if b.dir != nil {
		return b.dir.close()
	}
	return b.remote.Close()
}

func key(kind string, d digest.Digest) string {
	return path.Join(kind, string(d.Algorithm()), d.Encoded())
}

func blobKey(d digest.Digest) string { return key("blobs", d) }
func metaKey(d digest.Digest) string { return key("blobs", d) + metaExt }

// Open implements store.Backend.
func (b *Bucket) Open(ctx context.Context, d digest.Digest) (store.Object, error) {
	o, err := b.open(ctx, d)
	if err != nil {
		return nil, fmt.Errorf("bucket: open %s: %w", d, err)
	}
	return o, nil
}

func (b *Bucket) open(ctx context.Context, d digest.Digest) (*object, error) {
	if err := store.CheckName(d); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	bucket, err := b.bucket(ctx)
	if err != nil {
		return nil, err
	}
	o := &object{b: bucket, key: blobKey(d)}
	r, err := bucket.NewReader(ctx, metaKey(d), nil)
	if err != nil {
		return nil, storeError(err)
	}
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, store.MaxOutline+1))
	if err != nil {
		return nil, storeError(err)
	}
	if err := o.outline.UnmarshalBinary(text); err != nil {
		return nil, fmt.Errorf("outline: %w", err)
	}
	return o, nil
}

// Keep implements store.Backend. It returns ErrClaimed while another seed writes the blob.
func (b *Bucket) Keep(ctx context.Context, d digest.Digest, o store.Outline, r io.ReaderAt) error {
	if err := b.keep(ctx, d, o, r); err != nil {
		return fmt.Errorf("bucket: keep %s: %w", d, err)
	}
	return nil
}

func (b *Bucket) keep(ctx context.Context, d digest.Digest, o store.Outline, r io.ReaderAt) error {
	meta, err := o.MarshalBinary()
	if err != nil {
		return err
	}
	if err := store.CheckName(d); err != nil {
		return err
	}
	exists, err := b.has(ctx, d)
	if exists || err != nil {
		return err
	}
	if err := b.claim(ctx, d); err != nil {
		return err
	}
	defer b.unclaim(ctx, d)
	if exists, err := b.has(ctx, d); exists || err != nil { // written since the first check
		return err
	}
	err = b.write(ctx, blobKey(d), o.Size, func(ctx context.Context, w io.Writer) error { return store.CopyVerified(ctx, w, d, o, r) })
	if err != nil {
		return err
	}
	return b.write(ctx, metaKey(d), int64(len(meta)), func(_ context.Context, w io.Writer) error { _, err := w.Write(meta); return err })
}

// has reports whether the bucket has the whole blob d.
func (b *Bucket) has(ctx context.Context, d digest.Digest) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	bucket, err := b.bucket(ctx)
	if err != nil {
		return false, err
	}
	exists, err := bucket.Exists(ctx, metaKey(d))
	if err != nil {
		return false, storeError(err)
	}
	return exists, nil
}

// parts returns how an object of size bytes is uploaded: the bytes of a part, and how many parts are
// sent at a time. Together they stay within the same memory, unless a single part is larger.
func parts(size int64) (partSize, parallel int) {
	partSize = max(minPart, int((size+maxParts-1)/maxParts))
	return partSize, max(1, maxParallel*minPart/partSize)
}

// write creates an object of size bytes with what f writes. If f fails, there is no object.
//
// All writes use Upload, because NewWriter and WriteAll of gocloud.dev v0.47 panic if Azure refuses
// an object.
func (b *Bucket) write(ctx context.Context, key string, size int64, f func(context.Context, io.Writer) error) error {
	bucket, err := b.bucket(ctx)
	if err != nil {
		return err
	}
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	content, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := f(ctx, w)
		if err != nil {
			abort() // makes Upload discard the object
		}
		_ = w.CloseWithError(err)
		written <- err
	}()
	partSize, parallel := parts(size)
	err = bucket.Upload(ctx, key, content, &blob.WriterOptions{
		BufferSize: partSize, MaxConcurrency: parallel, ContentType: "application/octet-stream", DisableContentTypeDetection: true,
	})
	_ = content.CloseWithError(err) // ends f
	if err != nil {
		b.abortUpload(bucket, key, err)
	}
	return storeError(cmp.Or(<-written, err))
}

// claim reserves a blob for writing by this seed. It returns ErrClaimed if another seed has a
// valid claim. A claim of this seed that it failed to remove earlier does not count.
//
// Two seeds may get the claim at once. That happens if the object store has no conditional writes,
// or if it refuses such a write although there is no claim, as gateways over file systems do. At
// worst the same content is then written twice.
func (b *Bucket) claim(ctx context.Context, d digest.Digest) error {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	bucket, err := b.bucket(ctx)
	if err != nil {
		return err
	}
	key := key("claims", d)
	write := func(ifNotExist bool) error {
		return bucket.Upload(ctx, key, bytes.NewReader(b.claimText), &blob.WriterOptions{ContentType: "text/plain", IfNotExist: ifNotExist})
	}
	err = write(true)
	switch {
	case err == nil:
		return nil
	case !conditionFailed(err) && !lacksConditions(err):
		return storeError(err)
	}
	switch claimed, err := b.claimedByOther(ctx, bucket, key); {
	case err != nil:
		return storeError(err)
	case claimed:
		return ErrClaimed
	}
	return storeError(write(false))
}

// claimedByOther reports whether another seed has a valid claim.
func (b *Bucket) claimedByOther(ctx context.Context, bucket *blob.Bucket, key string) (bool, error) {
	r, err := bucket.NewReader(ctx, key, nil)
	if gcerrors.Code(err) == gcerrors.NotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer r.Close()
	if time.Since(r.ModTime()) >= claimTTL {
		return false, nil
	}
	text, err := io.ReadAll(io.LimitReader(r, int64(len(b.claimText))+1))
	return err == nil && !bytes.Equal(text, b.claimText), err
}

// unclaim removes the claim on a blob.
func (b *Bucket) unclaim(ctx context.Context, d digest.Digest) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	bucket, err := b.bucket(ctx)
	if err == nil {
		err = storeError(bucket.Delete(ctx, key("claims", d)))
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		log.Debugw("cannot remove the write lock of a blob from the bucket", "blob", d, "err", err)
	}
}

// Drop implements store.Backend. It returns ErrClaimed while another seed writes the blob.
// Otherwise it could delete the content just before that seed writes the outline.
func (b *Bucket) Drop(ctx context.Context, d digest.Digest) error {
	if err := b.claim(ctx, d); err != nil {
		return fmt.Errorf("bucket: drop %s: %w", d, err)
	}
	defer b.unclaim(ctx, d)
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	bucket, err := b.bucket(ctx)
	if err != nil {
		return fmt.Errorf("bucket: drop %s: %w", d, err)
	}
	for _, key := range []string{metaKey(d), blobKey(d)} {
		if err := bucket.Delete(ctx, key); err != nil && gcerrors.Code(err) != gcerrors.NotFound {
			return fmt.Errorf("bucket: drop %s: %w", d, storeError(err))
		}
	}
	return nil
}

// object is a blob in a bucket.
type object struct {
	b       *blob.Bucket
	key     string
	outline store.Outline
}

func (o *object) Size() int64                     { return o.outline.Size }
func (o *object) Outline() (store.Outline, error) { return o.outline, nil }
func (o *object) Close() error                    { return nil }

// ReadAt implements io.ReaderAt with a request for each call. Use Stream for long ranges.
func (o *object) ReadAt(p []byte, off int64) (int, error) {
	if off >= o.outline.Size {
		return 0, io.EOF
	}
	want := p[:min(int64(len(p)), o.outline.Size-off)]
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout(int64(len(want))))
	defer cancel()
	r, err := o.Stream(ctx, off, int64(len(want)))
	if err != nil {
		return 0, err
	}
	defer r.Close()
	n, err := io.ReadFull(r, want)
	if err == nil && len(want) < len(p) {
		err = io.EOF
	}
	return n, err
}

// Stream implements streamer. It returns store.ErrInvalid if the object has another size than the
// blob.
func (o *object) Stream(ctx context.Context, off, n int64) (io.ReadCloser, error) {
	r, err := o.b.NewRangeReader(ctx, o.key, off, n, nil)
	if err != nil {
		return nil, fmt.Errorf("bucket: read %s: %w", o.key, o.explain(ctx, storeError(err)))
	}
	if size := r.Size(); size != o.outline.Size {
		_ = r.Close()
		return nil, fmt.Errorf("bucket: read %s: %w: %d bytes of %d", o.key, store.ErrInvalid, size, o.outline.Size)
	}
	return r, nil
}

// explain returns store.ErrInvalid if a read failed because the object is too short. Providers
// have no common error for that.
func (o *object) explain(ctx context.Context, err error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if a, attrErr := o.b.Attributes(ctx, o.key); attrErr == nil && a.Size != o.outline.Size {
		return fmt.Errorf("%w: %d bytes of %d: %w", store.ErrInvalid, a.Size, o.outline.Size, err)
	}
	return err
}

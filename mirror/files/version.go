package files

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/mirror/files/reads"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// fileVersion is one version of a file. It implements gateway.File.
type fileVersion struct {
	download *reads.Download // nil unless the mesh shares the version without a digest

	files  *Files
	source source
	info   file.Info
	digest digest.Digest   // of the content, "" if unknown
	etag   string          // that the client is told; the hub names its files itself
	name   digest.Digest   // name in the mesh, "" if it is not shared
	origin swarm.OriginRef // tells peers which node knows the source

	access hub.Access // for files of the hub
}

// setName sets the name and origin under which the mesh shares the version. given is the digest
// that the client requests, or "". A version without a digest gets no name, and so is not shared,
// if it has no strong validator or is meant for this caller only.
func (v *fileVersion) setName(given string) error {
	r, version, f := v.source.request, v.source.version, v.files
	d := digest.Digest(given)
	if given != "" && (d.Validate() != nil || d.Algorithm() != digest.SHA256) {
		return &gateway.Error{Code: gateway.BadRequest, Status: http.StatusBadRequest, Err: fmt.Errorf("%.80q is not sha256:HEX", given)}
	}
	v.digest = cmp.Or(d, version.Digest)
	if !f.Joined() {
		return nil
	}
	v.origin = f.originRef()
	if v.digest != "" {
		var err error
		v.origin.Registry = f.registryOf(r)
		v.name, err = store.Scoped(v.origin.Registry, v.digest)
		return err
	}
	if version.Strong() && version.Size != 0 && !v.info.Personal {
		v.name = store.File(r.Identity(version, f.hasher))
	}
	return nil
}

// registryOf returns the registry within which a digest names a file. Each URL is a registry of its
// own, because a server that allows one URL has said nothing about the content of another.
func (f *Files) registryOf(r file.Request) string {
	return fmt.Sprintf("%x.%s", sha256.Sum256(r.Source(f.hasher)), Registry)
}

// Info implements gateway.File.
func (v *fileVersion) Info() gateway.Info {
	return gateway.Info{Tag: v.etag, Size: v.info.Size, Digest: v.info.Digest.String(), Header: v.info.Header}
}

// tag returns the version's ETag, which is the same on every node. It is not the name in the mesh,
// because that would give access to the file. A version without a strong validator has no ETag,
// even if its digest is known, because the digest is verified only at the end.
//
// The ETag changes on this node when a client has got bytes that fail the server's digest. That
// client may know no digest, so it has to start over if it resumes with If-Range.
func (v *fileVersion) tag() string {
	if !v.source.version.Strong() {
		return ""
	}
	tag := v.source.request.Tag(v.source.version, v.files.hasher)
	if at, ok := v.files.spoiled.Get(v.name); ok {
		return fmt.Sprintf("%s.%x", tag, at.UnixNano())
	}
	return tag
}

// Waiting implements gateway.File. For files that are not shared it returns the zero value.
func (v *fileVersion) Waiting() gateway.Waiting {
	var w gateway.Waiting
	if v.name == "" {
		return w
	}
	p, ok := v.files.mesh.Exchange.Pull(v.name)
	if !ok {
		return w
	}
	switch {
	case p.Size >= 0:
		w.Read = p.BytesIn.Zone + p.BytesIn.OtherZone + p.BytesIn.Origin
	case p.Reader != "":
		w.Reader = p.Reader.String()
		if v.files.mesh.Address != nil {
			w.Address = v.files.mesh.Address(p.Reader)
		}
	case p.Spooled > 0:
		w.Read, w.Reader = p.Spooled, gateway.Here
	}
	return w
}

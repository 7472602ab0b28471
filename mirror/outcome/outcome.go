// Package outcome lets the handlers that serve clients say which image or model a request is for, and
// why it failed. The history of pulls keeps that.
package outcome

import (
	"context"
	"time"
)

// Outcome is what became of a request. Only the goroutine that serves the request changes it.
type Outcome struct {
	Image   string // REGISTRY/REPOSITORY; "" while it is not known
	Version string // :TAG, @DIGEST or @REVISION, if the request tells
	Part    string // what was asked for, to recognise a second try
	Content bool   // a layer or a file was asked for, not only a manifest
	Size    int64  // of the whole part in bytes, also if a range was sent; 0 if unknown
	Public  bool   // everybody may read the image
	Status  int    // of the response if the request failed, else 0
	Problem string // why it failed, in words for the client
	Left    bool   // the client has left before the end

	RegistryDown bool // Status is a 503 of the registry, not of this node
	OutOfFiles   bool // Status is a 503 because this node lacks file descriptors
	Ignored      bool // the request counts for no pull, neither as served nor as failed

	// RecordedAt is the time of the record from which the request was served in an outage, or zero.
	RecordedAt time.Time
	Vouched    bool // a trusted node has responded in the registry's place

	Resolves bool   // the request looks up an image's name, as the first one of a pull does
	Bypass   Bypass // set if the client was refused, and will ask the registry unless it returns
	NoTypo   bool   // a misspelt repository cannot be the reason for Bypass

	Parts   []string // of a manifest: its own digest, and the digests that it lists
	Subject string   // of a manifest such as a signature: the digest of the image that it is about

	named func()
}

// Bypass says why a client that has meshd as its mirror could not get a private image here.
type Bypass string

// Reasons for a bypass.
const (
	NoCredentials Bypass = "no_credentials" // the client sent none
	HeaderRefused Bypass = "header_refused" // the registry refused the login in its hosts.toml
)

type key struct{}

// Watch returns a context for a request, and the Outcome that its handlers fill in. named is
// called whenever a handler has set the image or its parts.
func Watch(ctx context.Context, named func()) (context.Context, *Outcome) {
	o := &Outcome{named: named}
	return context.WithValue(ctx, key{}, o), o
}

// Of returns the Outcome to fill in. If nobody watches the request, nobody will read it.
func Of(ctx context.Context) *Outcome {
	if o, ok := ctx.Value(key{}).(*Outcome); ok {
		return o
	}
	return &Outcome{}
}

// Name says what a request asks for.
func (o *Outcome) Name(image, version, part string) {
	o.Image, o.Version, o.Part = image, version, part
	if o.named != nil {
		o.named()
	}
}

// Manifest records the parts and the subject of the manifest that a request gets. Call it before
// the client can ask for those parts.
func (o *Outcome) Manifest(parts []string, subject string) {
	o.Parts, o.Subject = parts, subject
	if o.named != nil && o.Image != "" {
		o.named()
	}
}

//go:build linux

package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strings"

	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/e2e/harness"
)

// errNotFound is the error for the status 404.
var errNotFound = errors.New("404")

// order is something that a client fetches through a node.
type order struct {
	kind    string // such as "image" or "range"
	subject string // name of the image, model or file
	listed  bool   // `meshd pulls` lists it
	fetch   func(context.Context, visit) error
}

// visit is one try of a client at a node.
type visit struct {
	node  *harness.Node
	agent string // the User-Agent, by which `meshd pulls` tells visits apart
}

// hastyClient closes each connection right after the last byte of the answer, as curl does.
var hastyClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}

// imageOrder fetches the manifests of an image, and then all its blobs at once.
func imageOrder(img *image) order {
	return order{"image", img.name, true, func(ctx context.Context, v visit) error {
		if err := v.getManifests(ctx, img); err != nil {
			return err
		}
		errs := make(chan error)
		go func() { errs <- v.getDocument(ctx, img.blobPath(img.config), img.config) }()
		for _, l := range img.layers {
			go func() { errs <- v.getContent(ctx, img.blobPath(l.digest), l.content) }()
		}
		var failed []error
		for range len(img.layers) + 1 {
			if err := <-errs; errors.Is(err, errWrong) {
				failed = append([]error{err}, failed...)
			} else if err != nil {
				failed = append(failed, err)
			}
		}
		if len(failed) > 0 {
			return fmt.Errorf("%d of %d blobs failed: %w", len(failed), len(img.layers)+1, failed[0])
		}
		return nil
	}}
}

// rangeOrder fetches the manifests of an image, and then spans of its first layer in one request.
func rangeOrder(img *image, spans ...span) order {
	kind, l := "range", img.layers[0]
	if len(spans) > 1 {
		kind = "ranges"
	}
	return order{kind, img.name, true, func(ctx context.Context, v visit) error {
		if err := v.getManifests(ctx, img); err != nil {
			return err
		}
		return v.getContent(ctx, img.blobPath(l.digest), l.content, spans...)
	}}
}

// fileOrder fetches a plain file, or a span of it, through the gateway.
func fileOrder(url string, c content, spans ...span) order {
	return order{"file", c.name, false, func(ctx context.Context, v visit) error {
		return v.getContent(ctx, "/mesh/"+url, c, spans...)
	}}
}

// modelOrder fetches the file of a model, or a span of it.
func modelOrder(c content, spans ...span) order {
	return order{"model", c.name, true, func(ctx context.Context, v visit) error {
		return v.getContent(ctx, "/hf/"+c.name+"/resolve/main/"+modelFile, c, spans...)
	}}
}

func (i *image) blobPath(d digest.Digest) string { return "/v2/" + i.name + "/blobs/" + d.String() }

func (v visit) getManifests(ctx context.Context, img *image) error {
	base := "/v2/" + img.name + "/manifests/"
	if err := v.getDocument(ctx, base+"v1", img.index); err != nil {
		return err
	}
	return v.getDocument(ctx, base+img.manifest.String(), img.manifest)
}

// getDocument gets a manifest or configuration and checks its digest.
func (v visit) getDocument(ctx context.Context, path string, want digest.Digest) error {
	return v.get(ctx, path, nil, func(resp *http.Response) error {
		got, err := digest.FromReader(resp.Body)
		if err == nil && got != want {
			return fmt.Errorf("%w with a clean end: they have %s", errWrong, got)
		}
		return err
	})
}

// getContent gets the spans of a layer or file, or without spans all of it, and checks the bytes.
func (v visit) getContent(ctx context.Context, path string, c content, spans ...span) error {
	return v.get(ctx, path, spans, func(resp *http.Response) error {
		switch len(spans) {
		case 0:
			return c.check(resp.Body, c.whole())
		case 1:
			return c.check(resp.Body, spans[0])
		}
		return checkParts(resp, c, spans)
	})
}

// checkParts checks an answer with several ranges. Its parts count only if all of it arrives.
func checkParts(resp *http.Response, c content, spans []span) error {
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Errorf("after %d bytes: %w", len(body), err)
	}
	_, params, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if err != nil {
		return fmt.Errorf("%w: %w", errWrong, err)
	}
	parts := multipart.NewReader(bytes.NewReader(body), params["boundary"])
	for _, s := range spans {
		part, err := parts.NextPart()
		if err != nil {
			return fmt.Errorf("%w: no part for %v: %w", errWrong, s, err)
		}
		if err := c.check(part, s); err != nil {
			return err
		}
	}
	return nil
}

// get requests a path of the node's mirror, and passes a successful answer to check.
func (v visit) get(ctx context.Context, path string, spans []span, check func(*http.Response) error) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+v.node.Mirror()+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", v.agent)
	if strings.Contains(path, "/manifests/") {
		req.Header.Set("Accept", oci.MediaTypeImageIndex+", "+oci.MediaTypeImageManifest)
	}
	want := http.StatusOK
	if len(spans) > 0 {
		var list []string
		for _, s := range spans {
			list = append(list, s.String())
		}
		req.Header.Set("Range", "bytes="+strings.Join(list, ","))
		want = http.StatusPartialContent
	}
	resp, err := hastyClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case want:
		err = check(resp)
	case http.StatusNotFound:
		err = errNotFound
	default:
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 300))
		err = fmt.Errorf("%s: %s", resp.Status, bytes.TrimSpace(body))
	}
	if err != nil {
		return fmt.Errorf("GET %s: %w", path, err)
	}
	return nil
}

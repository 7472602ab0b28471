//go:build linux

package worlds

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
)

// getFiles gets the layers as the files of a model, or by their URLs.
func (c *client) getFiles(ctx context.Context) error {
	if c.client == stranger {
		return atOnce(c.image.layers, func(layer *blob) error { return c.expectRefusal(ctx, layer) })
	}
	if c.lists {
		if err := c.listModel(ctx); err != nil {
			return fmt.Errorf("list of files: %w", err)
		}
	}
	// Clients of the hub ask for the size of each file first. A signed link allows no HEAD.
	onlySizes := c.content.kind == plainFile && c.client == manifestOnly
	if c.content.kind == model || onlySizes {
		err := atOnce(c.image.layers, func(layer *blob) error { return c.checkSize(ctx, layer) })
		if err != nil {
			return fmt.Errorf("HEAD: %w", err)
		}
	}
	return c.getLayers(ctx)
}

func (c *client) listModel(ctx context.Context) error {
	api := "/api/models/" + modelName(c.repo, c.private)
	for _, path := range []string{"/revision/main", "/tree/main?recursive=true"} {
		resp, err := c.send(ctx, http.MethodGet, api+path, c.fileHeader())
		if err != nil {
			return err
		}
		list, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			return err
		}
		for _, layer := range c.image.layers {
			if !bytes.Contains(list, []byte(layer.fileName())) {
				return errWrongImage
			}
		}
	}
	return nil
}

func (c *client) checkSize(ctx context.Context, layer *blob) error {
	resp, err := c.requestFile(ctx, http.MethodHead, layer, "")
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.ContentLength != layer.size() {
		return errWrongImage
	}
	return nil
}

// isUnchecked reports whether the node may be unable to check a whole file of a model: it has sent
// the client to the hub's storage, or no list has told it the name of a small file in git
// (docs/dev/checks.md). Wrong bytes then cost a try, as they do without meshd.
func (c *client) isUnchecked(layer *blob, resp *http.Response) bool {
	unlisted := layer.size() < largeFile && !c.lists
	return c.content.kind == model && (unlisted || resp.Request.URL.Host == c.sources.storage)
}

// expectRefusal asks for a whole file and for a range, which the source would both refuse.
func (c *client) expectRefusal(ctx context.Context, layer *blob) error {
	refusals := []statusError{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}
	for _, ranges := range []string{"", "bytes=100-199"} {
		resp, err := c.requestFile(ctx, http.MethodGet, layer, ranges)
		if err == nil {
			resp.Body.Close()
			return errNotRefused
		}
		var status statusError
		if !errors.As(err, &status) || !slices.Contains(refusals, status) {
			return err
		}
	}
	return nil
}

// secret returns the client's token, which also signs its links. A stranger has a wrong one, or
// none.
func (c *client) secret() string {
	if c.client != stranger {
		return rightPassword
	}
	return []string{"", "wrong"}[c.seed%2]
}

func (c *client) fileHeader() http.Header {
	header := http.Header{}
	if c.private && c.secret() != "" {
		header.Set("Authorization", "Bearer "+c.secret())
	}
	return header
}

// filters reports whether the client tells meshd which parameters of a link are its signature.
func (c *client) filters() bool { return c.content.kind == signedLink && c.content.link != sameLink }

func (c *client) requestFile(ctx context.Context, method string, layer *blob, ranges string) (*http.Response, error) {
	header := c.fileHeader()
	if ranges != "" {
		header.Set("Range", ranges)
	}
	if c.content.kind == model {
		return c.send(ctx, method, "/"+modelName(c.repo, c.private)+"/resolve/main/"+layer.fileName(), header)
	}
	if c.content.digest {
		header.Set("Meshd-Digest", layer.digest)
	}
	if c.filters() {
		header.Set("Meshd-Filter", linkParameters)
	}
	return c.send(ctx, method, "/mesh/"+c.sources.fileURL(layer, c.secret()), header)
}

// runGet downloads a file with `meshd get`.
func (c *client) runGet(ctx context.Context, layer *blob) error {
	target := filepath.Join(c.t.TempDir(), "file")
	args := []string{c.sources.fileURL(layer, c.secret()), "-o", target}
	if c.private {
		args = append(args, "-H", "Authorization: Bearer "+c.secret())
	}
	if c.content.digest {
		args = append(args, "--digest", layer.digest)
	}
	if c.filters() {
		args = append(args, "--filter", linkParameters)
	}
	out, err := c.node.GetCommand(ctx, c.t, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out[max(0, len(out)-300):])
	}
	file, err := os.Open(target)
	if err != nil {
		return err
	}
	defer file.Close()
	return c.compare(file, layer.data, errWrongWhole)
}

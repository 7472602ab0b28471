package files

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/mirror/files/reads"
	"github.com/meshd-project/meshd/mirror/gateway"
)

// chooseRead makes a version without a digest stand for one read of it. That changes its name,
// and adds the read to its ETag. If the file is passed on from the server instead, it has no name
// and keeps the ETag of the version.
func (v *fileVersion) chooseRead(ctx context.Context, a gateway.Request) {
	version, versionTag := v.name, v.etag
	v.name = ""
	for held := range strings.SplitSeq(a.Conditions.Get("If-None-Match"), ",") {
		if tag := bareTag(held); readIn(tag, versionTag) != 0 || tag == versionTag {
			v.etag = tag // the client has this version, and gets no bytes
			return
		}
	}
	begun := begunTag(a.Conditions)
	if begun == versionTag { // the client has its start straight from the server
		return
	}
	w := reads.Wish{HeaderOnly: a.Extent == gateway.HeaderOnly, Resumes: readIn(begun, versionTag)}
	spans, _ := byterange.ParseAll(a.Conditions.Get("Range"), v.info.Size)
	isOnePart := len(spans) == 1 && spans[0].Len < v.info.Size
	if isOnePart && (begun == "" || w.Resumes != 0) {
		w.Range = byterange.Run{Off: spans[0].Off, End: spans[0].Off + spans[0].Len}
	}
	d := v.files.reads.Choose(ctx, version, w)
	if !v.files.mesh.Exchange.HasRoom([]fetch.Request{{Kind: fetch.File, Digest: d.Name, Size: v.info.Size}}) {
		d.Close(byterange.Run{})
		return
	}
	v.name = d.Name
	v.etag = fmt.Sprintf("%s-%x", versionTag, d.Tag)
	v.download = d
	v.source.readID = d.Read
	v.source.again = d.Again
}

// begunTag returns the ETag of the response from which a client has a part of a file, or "".
func begunTag(conditions http.Header) string {
	if tag := conditions.Get("If-Range"); tag != "" && conditions.Get("Range") != "" {
		return bareTag(tag)
	}
	if tag := bareTag(conditions.Get("If-Match")); tag != "*" {
		return tag
	}
	return ""
}

func bareTag(header string) string {
	return strings.Trim(strings.TrimPrefix(strings.TrimSpace(header), "W/"), `"`)
}

// readIn returns the read that an ETag names, or zero if it names none of this version.
func readIn(tag, versionTag string) reads.ID {
	text, ok := strings.CutPrefix(tag, versionTag+"-")
	id, err := strconv.ParseUint(text, 16, 64)
	if !ok || err != nil {
		return 0
	}
	return reads.ID(id)
}

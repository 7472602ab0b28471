//go:build linux

package worlds

import "slices"

// content says as what a repository is published. The layers of its image are also the files of
// its model, and its plain files. So this package calls all of them layers.
type content struct {
	kind   contentKind
	digest bool     // clients of a plain file or a signed link name its SHA-256
	link   linkKind // of a signed link
}

type contentKind string

const (
	anImage    contentKind = ""
	model      contentKind = "model"
	plainFile  contentKind = "plain file"
	signedLink contentKind = "signed link"
)

// linkKind says how links are signed. Except with sameLink, each request has a signature of its
// own, and the client names the parameters that do not identify the file.
type linkKind string

const (
	sameLink    linkKind = "the same for all"
	lastingLink linkKind = "valid for an hour"
	briefLink   linkKind = "valid for seconds"
	undatedLink linkKind = "without an expiry"
)

// isFile reports whether clients get the content by its URL.
func (c content) isFile() bool { return c.kind == plainFile || c.kind == signedLink }

// lacksDigest reports whether no node can check the content.
func (c content) lacksDigest() bool { return c.isFile() && !c.digest }

func (c content) String() string {
	text := string(c.kind)
	if c.kind == signedLink {
		text += ", " + string(c.link)
	}
	if c.digest {
		text += ", with a digest"
	}
	return text
}

// drawContent turns most repositories into something else than an image.
func (w *world) drawContent(d dice, repos []string) {
	w.content = map[string]content{}
	w.seedsReadFiles = d.oneIn(2)
	for _, repo := range repos {
		c := content{kind: oneOf(d, anImage, model, model, model, model, plainFile, plainFile, signedLink, signedLink)}
		c.digest = c.isFile() && d.oneIn(2)
		if c.kind == signedLink {
			c.link = oneOf(d, sameLink, lastingLink, lastingLink, briefLink, undatedLink)
		}
		if c.kind != anImage {
			w.content[repo] = c
		}
	}
}

func (w *world) isImage(repo string) bool { return w.content[repo].kind == anImage }

// adaptClient turns the client of an image into one of a model or a file.
func (w *world) adaptClient(d dice, p pull) pull {
	c := w.content[p.repo]
	guarded := slices.Contains(w.private, p.repo) || c.kind == signedLink
	p.byName = false
	p.lists = c.kind == model && !d.oneIn(3) && !p.client.isCommand()
	switch {
	case guarded && d.oneIn(6):
		p.client = stranger
	case p.client == crane:
		p.client = whole
	case p.client.isCommand() && c.isFile():
		p.client = meshdGet
	}
	return p
}

// fill says how another program fills the host's disk while a client reads its largest layer. The
// program deletes its file at the end of the step.
type fill struct {
	after  int64 // bytes that the client has got by then; 0 if the disk does not fill up
	leaves int64 // bytes that stay free
}

func (p pull) fillsDisk() bool { return p.fill.after > 0 }

// withLargeFirst moves a repository to the front that is too large for the buffers of a
// connection. A node has sent all of a smaller one before the disk is full.
func withLargeFirst(d dice, repos []string) {
	i := slices.Index(repos, oneOf(d, "large", "large", "giant"))
	repos[0], repos[i] = repos[i], repos[0]
}

// drawFills adds two steps in which a host's disk fills up while a client there reads repo. Often
// the host has just pulled it. A last step shows whether the mesh has recovered.
func (w *world) drawFills(d dice, repo string) {
	at := d.IntN(len(w.hosts))
	h := &w.hosts[at]
	h.smallDisk = true
	h.cache = 0
	h.diskFull = false
	for range 2 {
		p := pull{host: at, repo: repo, client: whole, seed: d.Uint64(), lists: w.content[repo].kind == model}
		if !d.oneIn(3) {
			w.steps = append(w.steps, step{pulls: []pull{p}})
		}
		p.client = oneOf(d, whole, whole, whole, whole, whole, resumed, restOnly, inOrder, parallel)
		p.fill = fill{after: oneOf[int64](d, 1, mib, 3*mib), leaves: oneOf[int64](d, 0, mib)}

		s := w.drawStep(d, []string{repo})
		s.pulls[0] = p
		if s.bad == noBadResponse && !d.oneIn(3) {
			s.bad = oneOf(d, wrongByte, wrongContent)
			s.badAt = oneOf(d, 0, 1, 1, 1, 2) // the first request is often only a probe
		}
		w.steps = append(w.steps, s)
	}
	w.steps = append(w.steps, w.drawStep(d, []string{repo}))
}

// fillsDiskOf reports whether a host's disk fills up during the step.
func (s step) fillsDiskOf(host int) bool {
	return slices.ContainsFunc(s.pulls, func(p pull) bool { return p.fillsDisk() && p.host == host })
}

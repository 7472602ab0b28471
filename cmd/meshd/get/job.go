package get

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	maxFailures = 6 // failed attempts in a row that received no byte
	maxVersions = 4 // versions of a file that changes during the download
)

// Job downloads one file.
type Job struct {
	File     File
	Sources  []Source       // in order of preference; the first that is available is used
	Target   string         // path; "" to write to Out. Devices and named pipes are written to, not replaced
	Out      io.Writer      // if Target is ""
	Digest   string         // expected digest, ALGORITHM:HEX; "" for any
	Limit    *rate.Limiter  // nil: no limit
	Progress Progress       // shows the progress
	Note     func(s string) // shows a message to the user; may be nil

	began    time.Time
	lastNote string
}

// note shows a message to the user, unless it repeats the last one.
func (j *Job) note(s string) {
	if j.Note != nil && s != j.lastNote {
		j.Note(s)
	}
	j.lastNote = s
}

// Progress shows how far a download is. Its methods are never called concurrently.
type Progress interface {
	Wait(w *Wait)                        // once a second while nothing arrives; nil at the end of the wait
	Start(from string, have, size int64) // a source sends from offset have on; size is -1 if unknown
	Add(n int)
	Done(err error)
}

// sink is what a download writes to: a part (a file that can be started again) or a pipe (an
// output that cannot).
type sink interface {
	io.Writer
	position() (off int64, tag string) // the next offset, and the version of the bytes before it
	restart(tag string) error          // discards what was written; the bytes of version tag follow
}

func (p *part) position() (int64, string) { return p.off, p.tag }

// Run downloads the file. Its errors are of type *Error.
func (j *Job) Run(ctx context.Context) (err error) {
	j.began = time.Now()
	defer func() { j.Progress.Done(err) }()
	if j.Target == "" {
		return withExitCode(ctx, j.download(ctx, &pipe{w: j.Out}))
	}
	switch info, err := os.Stat(j.Target); {
	case err == nil && info.IsDir():
		return &Error{Code: ExitDisk, Err: fmt.Errorf("%s is a directory", j.Target)}
	case err == nil && !info.Mode().IsRegular():
		return withExitCode(ctx, j.writeDevice(ctx, j.Target))
	}
	p, waited, err := waitFor(ctx, openPart, j.Target, j.note)
	if err != nil {
		return withExitCode(ctx, err)
	}
	// Only a digest proves that the other process has written the file that this one wants.
	if info, err := os.Stat(j.Target); err == nil && waited && j.Digest != "" && hasDigest(ctx, j.Target, j.Digest) {
		j.Progress.Start("another process", info.Size(), info.Size())
		return withExitCode(ctx, p.drop())
	}
	err = withExitCode(ctx, j.download(ctx, p))
	var e *Error
	switch {
	case err == nil:
		return withExitCode(ctx, p.finish())
	case errors.As(err, &e) && e.Code == ExitDigest:
		_ = p.drop()
	default:
		_ = p.keep()
	}
	return err
}

// writeDevice writes to an existing target that is not a file, such as /dev/null.
func (j *Job) writeDevice(ctx context.Context, path string) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return j.download(ctx, &pipe{w: f})
}

// download writes the whole file to a sink. It repeats failed attempts and continues where they
// ended.
func (j *Job) download(ctx context.Context, s sink) error {
	_, j.File.piped = s.(*pipe)
	sum := new(checksum)
	if err := sum.expect(j.Digest, s); err != nil {
		return err
	}
	failures, versions := 0, 0
	for {
		before, _ := s.position()
		restarted, err := j.attempt(ctx, s, sum)
		if restarted {
			versions++
		}
		if p, ok := s.(*pipe); ok && err == nil && p.off < p.sent {
			return errPipeChanged()
		}
		if err == nil {
			return sum.verify()
		}
		if now, _ := s.position(); now != before || errors.Is(err, errAwaitNode) {
			failures = 0
		}
		var e *Error
		if !errors.As(err, &e) || e.retryAfter == 0 || ctx.Err() != nil {
			return err
		}
		if failures++; failures > maxFailures || versions >= maxVersions || e.Code == ExitChanged && failures >= maxVersions {
			return err
		}
		if !sleep.For(ctx, min(e.retryAfter<<min(failures-1, 5), 30*time.Second)) {
			return ctx.Err()
		}
	}
}

// attempt sends one request and writes the response to the sink. restarted is true if the response
// brought the file from its start, because the sink had no bytes of a known version or the file
// has changed. The sink then discards what it had.
func (j *Job) attempt(ctx context.Context, s sink, sum *checksum) (restarted bool, err error) {
	off, tag := s.position()
	src, a, note, err := j.open(ctx, off, tag)
	if errors.Is(err, errAwaitNode) {
		note = errAwaitNode.Error()
	}
	if note != "" {
		j.note(note)
	}
	if err != nil {
		return false, err
	}
	defer a.Body.Close()
	if a.Off != off || a.Tag != tag || tag == "" {
		if a.Off != 0 {
			return false, &Error{Code: 1, Err: errors.New("the response does not start at the beginning of the file")}
		}
		if err := s.restart(a.Tag); err != nil {
			return false, err
		}
		*sum = checksum{}
		restarted = true
	}
	if err := sum.expect(cmp.Or(j.Digest, a.Digest), s); err != nil {
		return restarted, err
	}
	j.Progress.Start(src.String(), a.Off, a.Size)
	n, err := j.copyBody(ctx, s, sum.hash, a.Body)
	if err == nil && a.Size >= 0 && a.Off+n != a.Size {
		err = &Error{Code: 1, Err: fmt.Errorf("received %d of %d bytes", a.Off+n, a.Size), retryAfter: minRetryDelay}
	}
	return restarted, err
}

// open requests the file from the first available source. Once a source has sent the file, later
// attempts do not return to the sources before it, because each source has its own version tags.
// note tells the user which source is used if it is not the preferred one.
func (j *Job) open(ctx context.Context, off int64, tag string) (src Source, a *Answer, note string, err error) {
	w := &waitReporter{began: j.began, from: j.Sources[0]}
	defer w.start(j.Progress)()
	f := j.File
	f.Waiting = w.setNode
	var reasons []string
	hangs := false
	for i, src := range j.Sources {
		w.setSource(src)
		a, err := src.Open(ctx, f, off, tag)
		if errors.Is(err, ErrUnavailable) && ctx.Err() == nil {
			reasons = append(reasons, fmt.Sprintf("%s: %v", src, err))
			hangs = hangs || errors.Is(err, errNodeHangs)
			continue
		}
		if hangs {
			err = awaitNode(err)
		}
		if len(reasons) > 0 {
			note = fmt.Sprintf("from %s (%s)", src, strings.Join(reasons, "; "))
		}
		if err == nil { // otherwise the node may be back for the next attempt
			j.Sources = j.Sources[i:]
		}
		return src, a, note, err
	}
	if err := ctx.Err(); err != nil {
		return nil, nil, "", err
	}
	if hangs {
		return nil, nil, "", awaitNode(nodeLost(errNodeHangs))
	}
	return nil, nil, "", &Error{Code: ExitDenied, Err: errors.New(strings.Join(reasons, "; "))}
}

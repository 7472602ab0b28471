package get

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
)

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// heldHash is a hash that blocks until release is closed.
type heldHash struct {
	hash.Hash
	release chan struct{}
}

func (h heldHash) Write(b []byte) (int, error) {
	<-h.release
	return h.Hash.Write(b)
}

func TestStagesOfCopyDoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := sample(1, 3*copyBuffers*copyBuffer+1)
		in, disk, h := bytes.NewReader(data), make(chan struct{}), heldHash{sha256.New(), make(chan struct{})}
		var out bytes.Buffer
		j, _ := newJob(t)
		go func() {
			w := writerFunc(func(b []byte) (int, error) { <-disk; return out.Write(b) })
			if _, err := j.copyBody(t.Context(), w, h, io.NopCloser(in)); err != nil {
				t.Error(err)
			}
		}()
		synctest.Wait()
		if n := len(data) - in.Len(); n != copyBuffers*copyBuffer {
			t.Errorf("read %d bytes ahead of the disk", n)
		}
		close(disk)
		synctest.Wait()
		if out.Len() != copyBuffers*copyBuffer {
			t.Errorf("wrote %d bytes ahead of the hash", out.Len())
		}
		close(h.release)
		synctest.Wait()
		if !bytes.Equal(out.Bytes(), data) || [32]byte(h.Sum(nil)) != sha256.Sum256(data) {
			t.Error("the content or its hash differs")
		}
	})
}

func TestFullDiskEndsCopyFromSilentSource(t *testing.T) {
	r, w := io.Pipe()
	go func() { _, _ = w.Write([]byte("x")) }()
	j, _ := newJob(t)
	full := writerFunc(func([]byte) (int, error) { return 0, syscall.ENOSPC })
	if _, err := j.copyBody(t.Context(), full, nil, r); !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}
}

// The kernel reports a failed write-back only once, so an error in the background must not get lost.
func TestFailedBackgroundSyncFailsDownload(t *testing.T) {
	j, s := newJob(t)
	s.next = append(s.next, gives(make([]byte, syncEvery), "v1", 0))
	j.Progress = onStart{j.Progress, func() { _ = os.Mkdir(j.Target+".meshd-part.json", 0o700) }}
	if err := j.Run(t.Context()); code(err) != ExitDisk {
		t.Error(err)
	}
}

// onStart is a Progress that calls a function when a source starts to send.
type onStart struct {
	Progress
	call func()
}

func (o onStart) Start(string, int64, int64) { o.call() }

package preheat

import (
	"encoding/json"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// largeJob returns a job for a dataset with as many files as possible on 20 nodes, which lack one each.
func largeJob() (*Manager, *job) {
	var c Contents
	for i := range maxLayers {
		c.Layers = append(c.Layers, Layer{Digest: digest.FromString(fmt.Sprint(i)), Size: 1000})
	}
	var members []Member
	for i := range 20 {
		members = append(members, Member{ID: peer.ID(fmt.Sprint(i)), Zone: "east"})
	}
	j := newJob(newID(1, 1), Request{Image: Image{Ref: oci.Ref{Registry: "r.example", Repository: "a"}, Tag: "b"}}, time.Now())
	m := &Manager{jobs: map[ID]*job{j.ID: j}, byAge: []*job{j}}
	m.assign(j, c, members, nil, nil)
	for node := range members {
		for i := range maxLayers - 1 {
			m.record(j, node, report{Layer: i, State: Succeeded, Bytes: 1000})
		}
	}
	return m, j
}

// TestLargeJobIsRemembered: a job that has ended on many nodes with many files is there after a restart.
func TestLargeJobIsRemembered(t *testing.T) {
	_, j := largeJob()
	j.endNodes(Cancelled, "cancelled")
	j.State = Cancelled
	text, err := json.Marshal(record{Job: j.view().bounded(), Timeout: time.Hour})
	if err != nil || len(text) > maxRecord {
		t.Fatalf("%d bytes, at most %d are read (%v)", len(text), maxRecord, err)
	}
	if again, err := parseJob(text, j.ID); err != nil || again.State != Cancelled || len(again.Nodes) != len(j.Nodes) {
		t.Errorf("%v, %v", again, err)
	}
}

// BenchmarkLargeJob measures the memory of a large job, and what it costs to list the jobs meanwhile.
func BenchmarkLargeJob(b *testing.B) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	m, _ := largeJob()
	runtime.GC()
	runtime.ReadMemStats(&after)
	b.ReportAllocs()
	for b.Loop() {
		if got := m.List(); len(got) != 1 || got[0].Total-got[0].Bytes != 20*1000 {
			b.Fatal("wrong list")
		}
	}
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/1e6, "MB")
}

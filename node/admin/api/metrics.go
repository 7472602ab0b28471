package api

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/seed/storage"
)

// newMetrics returns the Prometheus registry whose metrics /metrics shows. It keeps no counters of
// its own, but reads those of the node's parts at each request.
func newMetrics(a *API) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		&collector{api: a},
		a.Clients,
	)
	return r
}

// collector turns the node's status into metrics each time that Prometheus asks for them.
type collector struct{ api *API }

// Describe implements prometheus.Collector. It sends nothing, so that Prometheus does not check
// the metrics in advance.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	m := scrape(ch)
	s := c.api.Status()
	m.send(prometheus.GaugeValue, "meshd_build_info", "Always 1. The labels are the versions of meshd and of Go.", 1,
		"version", s.Version, "goversion", runtime.Version())
	m.mesh(s)
	m.gauge("meshd_seed_failing_registries", "Registries from which this seed cannot read.", len(c.api.Reads.Failing()))
	m.bytes(s)
	m.zoneBytes(s.Zone, history.ZoneBytesOf(s.Status))
	m.send(prometheus.GaugeValue, "meshd_zone_limit_bytes_per_second", "Rate limit of the whole zone, as this node applies it. 0 means no limit.",
		float64(c.api.Limits.Zone.Rate()), "mesh_zone", s.Zone)
	m.store(s.Store)
	m.evictions(c.api.Store.Evictions())
	m.counter("meshd_store_rehashed_bytes_total",
		"Bytes that were read back and hashed a second time for the digest of their blob.", c.api.Store.Rehashed())
	if s.Storage != nil {
		m.bucket(s.Storage)
	}
	m.mirror(c.api.Mirror.Stats())
	m.pulls(c.api.Pulled.SinceStart())
}

// scrape is the channel for the metrics that answer one request for /metrics.
type scrape chan<- prometheus.Metric

// send sends one metric. labels are alternately names and values.
func (m scrape) send(kind prometheus.ValueType, name, help string, v float64, labels ...string) {
	var names, values []string
	for i := 0; i < len(labels); i += 2 {
		names, values = append(names, labels[i]), append(values, labels[i+1])
	}
	m <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, names, nil), kind, v, values...)
}

func (m scrape) gauge(name, help string, v int) {
	m.send(prometheus.GaugeValue, name, help, float64(v))
}

func (m scrape) counter(name, help string, v int64, labels ...string) {
	m.send(prometheus.CounterValue, name, help, float64(v), labels...)
}

func (m scrape) bySource(name, help string, s exchange.Sources) {
	m.counter(name, help, s.Disk, "source", "disk")
	m.counter(name, help, s.Zone, "source", "zone")
	m.counter(name, help, s.OtherZone, "source", "other_zone")
	m.counter(name, help, s.Origin, "source", "origin")
}

func (m scrape) mesh(s Status) {
	m.gauge("meshd_peers", "Connected members of the mesh.", s.Peers)
	m.gauge("meshd_members", "Known members of the mesh.", s.Members)
	m.gauge("meshd_members_lost", "Lost hosts: they disappeared without a clean shutdown, or were the last seed of a zone.", s.Lost)
	m.gauge("meshd_dht_peers", "Nodes in the DHT routing table.", s.DHT.Peers)
	m.gauge("meshd_dht_records", "Provider records stored for other nodes.", s.DHT.Records)
	m.gauge("meshd_dht_announced", "DHT keys with a provider record of this node.", s.DHT.Announced)
	m.counter("meshd_dht_lookups_total", "DHT searches for providers of a blob.", s.DHT.Lookups)
	m.counter("meshd_dht_placed_total", "Provider records published or renewed.", s.DHT.Placed)
	m.counter("meshd_dht_asked_total", "DHT requests of other nodes.", s.DHT.AskedFind, "kind", "find")
	m.counter("meshd_dht_asked_total", "DHT requests of other nodes.", s.DHT.AskedStore, "kind", "store")
	m.counter("meshd_gossip_bytes_in_total", "Bytes of gossip frames received.", s.Gossip.BytesIn)
	m.counter("meshd_gossip_bytes_out_total", "Bytes of gossip frames sent.", s.Gossip.BytesOut)
	m.counter("meshd_gossip_duplicates_total", "Gossip messages that had already come from another neighbour.", s.Gossip.Duplicates)
	m.counter("meshd_gossip_rejected_total", "Invalid gossip messages.", s.Gossip.Rejected)
}

func (m scrape) bytes(s Status) {
	m.gauge("meshd_pulls", "Blobs being fetched.", len(s.Pulls))
	notKept := 0
	if s.NotKept != nil {
		notKept = 1
	}
	m.gauge("meshd_not_kept", "1 while blobs cannot be stored on disk and are only streamed to clients.", notKept)
	m.counter("meshd_streamed_bytes_total", "Bytes of blobs that were streamed to local clients without being stored.", s.StreamedBytes)
	m.gauge("meshd_queued_blobs", "Blobs for which clients wait, and whose fetch begins when others have ended.", s.Queued)
	m.gauge("meshd_quarantined_peers", "Peers from which the node fetches nothing for a while, because they failed.", len(s.Quarantined))
	m.bySource("meshd_bytes_in_total", "Bytes received or read, by source.", s.BytesIn)
	m.bySource("meshd_bytes_out_total", "Bytes sent to peers, by their zone.", s.BytesOut)
	m.counter("meshd_client_bytes_total", "Bytes sent to local clients.", s.ClientBytes)
	m.counter("meshd_origin_requests_total", "Blob ranges requested from registries.", s.OriginRequests)
	for reason, n := range s.OriginBytes {
		m.counter("meshd_origin_bytes_total", "Bytes read from registries, by reason.", n, "reason", reason)
	}
	m.counter("meshd_duplicate_bytes_total", "Bytes received over the network and not used.", s.DuplicateBytes)
	m.counter("meshd_prefetched_bytes_total", "Bytes of layers fetched before a client requested them.", s.PrefetchedBytes)
	m.counter("meshd_prefetched_unused_bytes_total", "Prefetched bytes that the client did not request.", s.PrefetchedUnusedBytes)
}

// zoneBytes does not call its label zone, because many Prometheus setups give targets that label.
func (m scrape) zoneBytes(zone string, b history.ZoneBytes) {
	const entered = "Bytes that this node brought into its zone, from other zones or from registries."
	m.counter("meshd_zone_entered_bytes_total", entered, b.OtherZone, "mesh_zone", zone, "source", "other_zone")
	m.counter("meshd_zone_entered_bytes_total", entered, b.Origin, "mesh_zone", zone, "source", "origin")
	m.counter("meshd_zone_served_bytes_total", "Bytes sent to local clients, with those that were only passed on from a registry.",
		b.Served, "mesh_zone", zone)
}

func (m scrape) store(s StoreStatus) {
	m.send(prometheus.GaugeValue, "meshd_store_bytes", "Bytes of blobs on disk.", float64(s.Bytes))
	m.send(prometheus.GaugeValue, "meshd_store_pinned_bytes", "Bytes of pinned blobs on disk.", float64(s.Pinned))
	m.counter("meshd_scrub_bytes_total", "Bytes on disk that the scrubber has checked.", s.Scrub.Bytes)
	m.counter("meshd_scrub_blobs_total", "Blobs on disk that the scrubber has checked.", s.Scrub.Blobs)
	m.counter("meshd_scrub_corrupt_total", "Blobs that were found corrupt on disk, by the scrubber or while they were read.", s.Scrub.Corrupt)
	m.gauge("meshd_scrub_due", "Blobs on disk that the scrubber has yet to check.", s.Scrub.Due)
	m.gauge("meshd_store_blobs", "Complete blobs on disk.", s.Blobs)
}

func (m scrape) evictions(e store.Evictions) {
	m.counter("meshd_store_evicted_blobs_total", "Blobs deleted to make room.", e.Blobs)
	m.counter("meshd_store_evicted_bytes_total", "Bytes of blobs deleted to make room.", e.Bytes)
	buckets := make(map[float64]uint64)
	for i, age := range store.EvictionAges {
		buckets[age.Seconds()] = uint64(e.UpToAge[i])
	}
	m <- prometheus.MustNewConstHistogram(prometheus.NewDesc("meshd_store_evicted_age_seconds",
		"Time from the last use of a blob until it was deleted to make room. Short times mean that the cache is too small.", nil, nil),
		uint64(e.Blobs), e.AgeSeconds, buckets)
}

func (m scrape) bucket(b *storage.State) {
	works := func(h storage.Health) int {
		if h.Problem != "" {
			return 0
		}
		return 1
	}
	m.gauge("meshd_seed_storage_readable", "1 while reading from the bucket works.", works(b.Read))
	m.gauge("meshd_seed_storage_writable", "1 while writing to the bucket works.", works(b.Write))
	m.gauge("meshd_seed_storage_pending", "Blobs waiting to be written to the bucket.", b.Pending)
	m.counter("meshd_seed_storage_bytes_out_total", "Bytes written to the bucket.", b.BytesOut)
	m.counter("meshd_seed_storage_bytes_in_total", "Bytes read from the bucket.", b.BytesIn)
	m.counter("meshd_seed_storage_instead_total", "Fetches that went to the registry because the bucket failed.", b.Instead)
}

func (m scrape) pulls(t history.Total) {
	m.counter("meshd_client_pulls_total", "Pulls of images and models by clients that have ended.", t.Pulls)
	m.counter("meshd_client_pulls_failed_total", "Pulls that failed; meshd pulls --failed has the causes.", t.Failed)
	m.counter("meshd_client_pulls_slow_total", "Pulls whose client waited over 10 s and got less than 1 MiB for each second of waiting.", t.Slow)
	m.counter("meshd_client_pulls_bypassed_total", "Pulls that have bypassed this node: a runtime was refused a repository that exists, and did not return with credentials.", t.Bypassed)
}

func (m scrape) mirror(s mirror.Stats) {
	m.send(prometheus.GaugeValue, "meshd_mirror_active_requests", "Client requests being served.", float64(s.Active))
	m.counter("meshd_mirror_requests_total", "Client requests.", s.Requests)
	m.counter("meshd_mirror_failures_total", "Client requests answered with a status of 400 or more.", s.Failures)
	m.counter("meshd_mirror_tokens_total", "Tokens issued to clients.", s.Tokens)
	m.counter("meshd_mirror_origin_questions_total", "Requests to registries on behalf of clients.", s.OriginAsks)
	m.counter("meshd_mirror_grant_hits_total", "Client requests allowed by a cached authorization of the registry.", s.GrantHits)
	m.counter("meshd_mirror_refusal_hits_total", "Client requests refused because of a cached refusal of the registry.", s.Refusals)
	m.counter("meshd_mirror_shed_total", "Client requests refused because of overload.", s.Shed)
	m.counter("meshd_mirror_manifest_pulls_total", "Manifests sent to clients.", s.ManifestPulls)
	m.counter("meshd_mirror_blob_pulls_total", "Blobs and ranges sent completely to clients.", s.BlobPulls)
	m.counter("meshd_mirror_aborted_total", "Blob responses aborted after their first byte.", s.Aborted)
}

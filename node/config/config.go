package config

import (
	"os"
	"time"

	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/seed/file"
	"github.com/meshd-project/meshd/seed/notify"
	"github.com/meshd-project/meshd/seed/origin"
)

// Config is the configuration of a node, with a struct for each part. The zero value is not
// useful; start from Default.
//
// The tags describe the flags, environment variables and keys of the file from which `meshd run`
// makes a Config (package kong reads them). Comments say what else a program has to know. A rate is
// in bytes a second, 0 for no limit.
type Config struct {
	// The node creates DataDir with mode 0700.
	DataDir string `name:"data-dir" env:"MESHD_DATA_DIR" placeholder:"DIR" help:"Directory for identity, keys and blobs (default /var/lib/meshd for root, else ~/.local/share/meshd)."`
	// Zone has lower-case letters, digits, '.', '-' and '_', at most 63 bytes.
	Zone string `name:"zone" env:"MESHD_ZONE" placeholder:"NAME" help:"Name of the data centre (IDC) of this node (default: inferred from round-trip times)."`
	// ZoneFrom may take 6 s at the start. After that the node infers its zone and asks again every 5 s.
	ZoneFrom string `name:"zone-from" env:"MESHD_ZONE_FROM" placeholder:"WHERE" help:"Where to get the zone if --zone is not given: aws, aws-id, gcp, azure, kubernetes (for pods), or file:PATH (a name, or labels with topology.kubernetes.io/zone)."`
	Seed     bool   `name:"seed" env:"MESHD_SEED" help:"Fetch blobs from registries on behalf of the other nodes."`
	// DrainTimeout is how long the node goes on with running pulls after the stop signal.
	DrainTimeout time.Duration `kong:"-"`
	// Version is the version of the program, which status, metrics and other nodes show.
	Version string `kong:"-"`

	P2P      P2P      `embed:""`
	Exchange Exchange `embed:""`
	Mirror   Mirror   `embed:""`
	Origin   Origin   `embed:""`
	Seeds    Seeds    `embed:""`
	Proxy    Proxy    `embed:""`
	Store    Store    `embed:""`
	Files    Files    `embed:""`
	Admin    Admin    `embed:""`
	Preheat  Preheat  `embed:""`
	DHT      DHT      `kong:"-"`
	Gossip   Gossip   `kong:"-"`
	Topology Topology `kong:"-"`
}

// Mirror configures the pull API for clients such as docker.
type Mirror struct {
	Addr            string `name:"mirror-addr" env:"MESHD_MIRROR_ADDR" placeholder:"HOST:PORT" help:"Address of the mirror, from which clients pull (default ${default})."`
	ModelsAddr      string `name:"models-addr" env:"MESHD_MODELS_ADDR" placeholder:"HOST:PORT" help:"Address of a server with only models and datasets, for containers and others that do not reach --mirror-addr (default: none)."`
	DefaultRegistry string `name:"default-registry" env:"MESHD_DEFAULT_REGISTRY" placeholder:"HOST" help:"Registry for requests that name none (default ${default})."`
	// FirstByteTimeout is how long the mesh may take for the first byte of a blob.
	FirstByteTimeout time.Duration `kong:"-"`
	// ManifestTimeout is how long a registry may take for one answer, if it answers at /v2/ and nobody
	// else knows the answer.
	ManifestTimeout time.Duration `kong:"-"`
	TagTTL          time.Duration `name:"tag-ttl" env:"MESHD_TAG_TTL" placeholder:"DURATION" help:"How long to reuse the digest of a tag without asking the registry (default ${default}: ask on each pull)."`
	TagShare        time.Duration `name:"tag-share" env:"MESHD_TAG_SHARE" placeholder:"DURATION" help:"How old a registry's answer to a trusted node may be when this node uses it for a public tag instead of asking the registry. A rollout then asks the registry only a few times in all (default ${default}: ask on each pull)."`
	TagPeers        []string      `name:"tag-peers" env:"MESHD_TAG_PEERS" sep:";" placeholder:"WHO" help:"Nodes to trust when they say what a public tag names, within --tag-share and while the registry is unavailable: a peer id, bootstrap (the nodes at the --bootstrap addresses) or none; may be repeated (default ${default})."`
	AccessTTL       time.Duration `name:"access-ttl" env:"MESHD_ACCESS_TTL" placeholder:"DURATION" help:"How long a registry's permission for a client counts without asking again (default ${default})."`
	RefusalTTL      time.Duration `name:"refusal-ttl" env:"MESHD_REFUSAL_TTL" placeholder:"DURATION" help:"How long a registry's refusal of a client counts without asking again (default ${default})."`
	RangeRest       bool          `name:"range-rest" env:"MESHD_RANGE_REST" help:"After a Range request (lazy pulling), also fetch the rest of the blob in the background."`
	Stale           time.Duration `name:"stale" env:"MESHD_STALE" placeholder:"DURATION" help:"How long after a registry's last answer to serve public images, tags included, while the registry is unavailable; 0s for never (default ${default})."`
	StalePrivate    time.Duration `name:"stale-private" env:"MESHD_STALE_PRIVATE" placeholder:"DURATION" help:"The same for private images, which are served to the same credentials only (default ${default})."`
	Vouch           []string      `name:"vouch" env:"MESHD_VOUCH" sep:";" placeholder:"PATTERN" help:"Repositories, such as harbor.example/prod/*, for which --tag-peers answer in the registry's place. While it is unavailable, every client gets what they hold, private images too; after a 404, what they have pinned or keep. May be repeated."`
}

// Proxy configures the forward proxy on the mirror's port.
type Proxy struct {
	Rules []proxy.Rule `name:"proxy-rule" env:"MESHD_PROXY_RULE" sep:";" placeholder:"HOST[:PORT]|/REGEXP/=ACTION" help:"What the proxy on the mirror's port does with requests to a host: mesh, direct or refuse; may be repeated, the first match counts (default: mesh for registries, direct for others)."`
}

// Admin configures the admin HTTP server.
type Admin struct {
	Addr string `name:"admin-addr" env:"MESHD_ADMIN_ADDR" placeholder:"HOST:PORT" help:"Address of the admin API with status, health and metrics: HOST:PORT or unix:PATH (default ${default})."`
	// Other users must not be able to read or write TokenFile.
	TokenFile   string `name:"admin-token-file" env:"MESHD_ADMIN_TOKEN_FILE" placeholder:"FILE" help:"File with the token that every admin request must carry. Without it, only requests that change something need a token, the one in DATA-DIR/admin.token."`
	Cert        string `name:"admin-cert" env:"MESHD_ADMIN_CERT" placeholder:"FILE" help:"TLS certificate for the admin address, PEM. Required, with --admin-token-file, unless the address is loopback or a socket."`
	Key         string `name:"admin-key" env:"MESHD_ADMIN_KEY" placeholder:"FILE" help:"Private key of --admin-cert, PEM, mode 0600."`
	MetricsAddr string `name:"metrics-addr" env:"MESHD_METRICS_ADDR" placeholder:"HOST:PORT" help:"Address of a server with only /metrics, /healthz and /readyz, without a token or TLS (default: none)."`
}

// Preheat configures the address for Harbor and for registry webhooks, and what to do about pushed
// images.
type Preheat struct {
	Addr string `name:"preheat-addr" env:"MESHD_PREHEAT_ADDR" placeholder:"HOST:PORT" help:"Address for Harbor's preheat requests and for push notifications of registries (default: none)."`
	// Auth has mode 0600.
	Auth      string   `name:"preheat-auth" env:"MESHD_PREHEAT_AUTH" placeholder:"FILE" help:"File with the credentials that the preheat address accepts: lines of none, basic USER:PASSWORD, bearer TOKEN, header NAME: VALUE, url TOKEN or hmac KEY. Required unless the address is loopback."`
	Cert      string   `name:"preheat-cert" env:"MESHD_PREHEAT_CERT" placeholder:"FILE" help:"TLS certificate for the preheat address, PEM."`
	Key       string   `name:"preheat-key" env:"MESHD_PREHEAT_KEY" placeholder:"FILE" help:"Private key of --preheat-cert, PEM."`
	Platforms []string `name:"preheat-platform" env:"MESHD_PREHEAT_PLATFORM" type:"commas" sep:";" placeholder:"OS/ARCH" help:"Platform to preheat when Harbor or a registry names a multi-platform image, or all; may be repeated (default: the node's own platform)."`
	Images    []string `name:"preheat-image" env:"MESHD_PREHEAT_IMAGE" sep:";" placeholder:"IMAGE" help:"Image that this node fetches as it starts, and again when the tag moves, as after meshd preheat --keep; unpacked if there is a --runtime-socket. May be repeated."`
	// RuntimeSocket is a path. Whoever may write to it is root on this host.
	RuntimeSocket string        `name:"runtime-socket" env:"MESHD_RUNTIME_SOCKET" placeholder:"PATH" help:"Socket of this host's container runtime, such as /run/containerd/containerd.sock, /run/crio/crio.sock or /run/docker.sock. Allows preheats with --unpack to have it pull images of configured registries (default: none, they are refused)."`
	Rules         []notify.Rule `name:"preheat-rule" env:"MESHD_PREHEAT_RULE" sep:";" placeholder:"[HOST/]NAME[:TAG]=SCOPE[,platform=OS/ARCH]" help:"Where to preheat a pushed image: seed (one seed), seeds (every seed), zone=NAME, all (every node) or none. * in the image name matches any text. May be repeated, the first match counts (default: every push on all seeds)."`
}

// P2P configures the libp2p host for control messages, and who may join.
type P2P struct {
	// Without MeshKey the node listens on loopback instead of unspecified addresses. An unspecified IPv6
	// address is left out if the host has no IPv6, or the data port is open for IPv4 only.
	Addrs []string `name:"p2p-addr" env:"MESHD_P2P_ADDR" type:"commas" sep:";" placeholder:"MULTIADDR" help:"Address for control connections of peers, as a multiaddr or IP:PORT; may be repeated (default ${default}; without --mesh-key on loopback only)."`
	// Advertise is for both ports. Its own port is that for control connections.
	Advertise         string `name:"advertise-addr" env:"MESHD_ADVERTISE_ADDR" placeholder:"IP[:PORT]" help:"Address at which other hosts reach this one, and its port for control connections if that differs from --p2p-addr (default: the addresses of this host, and those at which members reach it from outside)."`
	AdvertiseDataPort uint16 `name:"advertise-data-port" env:"MESHD_ADVERTISE_DATA_PORT" placeholder:"PORT" help:"Port at which other hosts reach the port of --data-addr, if it is published under another number."`
	// A file in Bootstrap is read again for every attempt.
	Bootstrap []string `name:"bootstrap" env:"MESHD_BOOTSTRAP" type:"commas" sep:";" placeholder:"WHERE" help:"Where to find members of the mesh: HOST:PORT, MULTIADDR, dns:NAME, file:PATH or mdns; may be repeated."`
	// MeshKey is in libp2p's pnet format. Without it the node makes its own key in DataDir.
	MeshKey string `name:"mesh-key" env:"MESHD_MESH_KEY" placeholder:"FILE" help:"Key file that all nodes of a mesh share (meshd key new). Without it the node does not connect to other hosts."`
	// Other users must not be able to change OperatorPublic and AllowPeers. The node reads AllowPeers
	// again when it changes.
	OperatorPublic string `name:"operator-public" env:"MESHD_OPERATOR_PUBLIC" placeholder:"FILE" help:"Public key of the operator who may revoke peers (meshd key public). Without it nobody can."`
	AllowPeers     string `name:"allow-peers" env:"MESHD_ALLOW_PEERS" placeholder:"FILE" help:"File with the peer ids that may join, one a line. Without it every node with the mesh key may."`
	// BootstrapInterval is the time between two looks at the Bootstrap addresses, with jitter. While no
	// member is connected, the first interval is a thirtieth of it, and doubles after each attempt.
	BootstrapInterval time.Duration `kong:"-"`
	// MaxPeers is how many peers may be connected at the same time. A seed takes eight times as many.
	MaxPeers int `kong:"-"`
}

// DHT configures the provider records.
type DHT struct {
	// RecordTTL is how long a provider record is valid without being renewed.
	RecordTTL time.Duration
}

// Gossip configures presence messages and announcements.
type Gossip struct {
	// PresenceInterval is the time between two presence messages of a node that knows up to 60
	// members, with a fifth of jitter. A node that knows n members sends one every n/60 intervals.
	// Nodes forget a member that has been silent for 3.5 of its intervals.
	PresenceInterval time.Duration
}

// Topology configures how a node infers its zone.
type Topology struct {
	// ZoneWindow is the time between two checks of an inferred zone, with a tenth of jitter.
	ZoneWindow time.Duration
}

// Exchange configures the transfer of pieces between nodes.
type Exchange struct {
	// DataAddr without a host is open for IPv4 and IPv6.
	DataAddr      string     `name:"data-addr" env:"MESHD_DATA_ADDR" placeholder:"HOST:PORT" help:"Address from which peers fetch pieces (default ${default}; without --mesh-key on loopback only)."`
	DataPlaintext bool       `name:"data-plaintext" env:"MESHD_DATA_PLAINTEXT" help:"Exchange pieces unencrypted with nodes that also have this flag. Anybody who can read the network traffic can then read all images."`
	WaitForPeers  bool       `name:"wait-for-peers" env:"MESHD_WAIT_FOR_PEERS" help:"Wait for peers that have a blob, however slowly they send it. Without this flag a node reads from the registry again what peers would bring later than that."`
	KeepInZone    bool       `name:"keep-in-zone" env:"MESHD_KEEP_IN_ZONE" help:"Take pieces from other zones only while the registry cannot send them, so that each zone reads its own copy. For clouds that charge for bytes between zones; set it on all nodes."`
	DownloadLimit units.Rate `name:"download-limit" env:"MESHD_DOWNLOAD_LIMIT" placeholder:"RATE" help:"Maximum rate of all incoming data, such as 100MB/s; 0 for no limit."`
	UploadLimit   units.Rate `name:"upload-limit" env:"MESHD_UPLOAD_LIMIT" placeholder:"RATE" help:"Maximum rate of data sent to peers; 0 for no limit."`
}

// Origin configures the access to registries.
type Origin struct {
	Registries []origin.Registry `name:"registry" env:"MESHD_REGISTRY" sep:";" placeholder:"HOST=URL[,ca=FILE][,insecure][,OPTION]" help:"How to reach a registry that is not plain https://HOST; may be repeated. More options: cert=FILE,key=FILE for a client certificate; url=URL for another address; mirror=URL for a mirror to try first; proxy=URL for a proxy in place of HTTPS_PROXY; http-storage if it keeps blobs on servers without TLS behind a proxy; credentials=FILE or credentials=docker for requests of the node itself."`
	Limit      units.Rate        `name:"origin-limit" env:"MESHD_ORIGIN_LIMIT" placeholder:"RATE" help:"Maximum rate of data from all registries together; 0 for no limit."`

	// The node reads MirrorsFrom and HostResolvConf again whenever it needs them.
	MirrorsFrom    []string `name:"mirrors-from" env:"MESHD_MIRRORS_FROM" sep:";" placeholder:"PATH" help:"A certs.d of containerd or a daemon.json of docker. The node reads through the mirrors that are listed there after meshd; may be repeated (default ${default})."`
	HostResolvConf string   `name:"host-resolv-conf" env:"MESHD_HOST_RESOLV_CONF" placeholder:"FILE" help:"For pods: the resolv.conf of the host, whose name servers are asked first for the names of registries."`
}

// Files configures the distribution of plain files by URL.
type Files struct {
	Allow   []file.Host `name:"files-allow" env:"MESHD_FILES_ALLOW" type:"commas" sep:";" placeholder:"HOST[:PORT]" help:"Host whose files (meshd get) seeds read for other nodes; give it on seeds and on the nodes that want the files. *.DOMAIN matches all hosts below, * all hosts; may be repeated."`
	Gateway []file.Host `name:"gateway-allow" env:"MESHD_GATEWAY_ALLOW" type:"commas" sep:";" placeholder:"HOST[:PORT]" help:"Host whose files anybody on this host can get at /mesh/URL on the mirror address; may be repeated (default: none, the path does not exist)."`
	CA      string      `name:"files-ca" env:"MESHD_FILES_CA" placeholder:"FILE" help:"Certificate authorities to trust for file servers besides the system's, PEM."`
}

// Store configures the blobs on disk.
type Store struct {
	CacheSize units.Bytes `name:"cache-size" env:"MESHD_CACHE_SIZE" placeholder:"SIZE" help:"Disk space for blobs, 0 for no limit (default ${default}). Larger blobs are passed on without being stored."`
	CacheLow  units.Bytes `name:"cache-low" env:"MESHD_CACHE_LOW" placeholder:"SIZE" help:"Size to which a full cache shrinks when blobs are evicted (default: nine tenths of --cache-size)."`
	// If MinFreeShare, a part of the disk from 0 to 1, is not 0, it replaces MinFree. The flag --min-free
	// sets one of them.
	MinFree           units.Bytes `name:"min-free" kong:"-"`
	MinFreeShare      float64     `kong:"-"`
	FreeTarget        units.Bytes `name:"free-target" env:"MESHD_FREE_TARGET" placeholder:"SIZE" help:"Free disk space to restore, by evicting blobs, when less than --min-free is left (default: one and a half times --min-free, or a twentieth of the disk more than a share)."`
	ScrubRate         units.Rate  `name:"scrub-rate" env:"MESHD_SCRUB_RATE" placeholder:"RATE" help:"Rate of the search for corrupt blobs on disk, which reads every blob once a week; 0 for never (default ${default})."`
	SeedStorage       string      `name:"seed-storage" env:"MESHD_SEED_STORAGE" placeholder:"URL" help:"Bucket in which this seed keeps its blobs. Several seeds can share one: s3://BUCKET, gs://BUCKET, azblob://CONTAINER or file:///DIR (options in docs/seed.md)."`
	ContainerdContent string      `name:"containerd-content" env:"MESHD_CONTAINERD_CONTENT" placeholder:"DIR" help:"containerd's content store (/var/lib/containerd/io.containerd.content.v1.content). The node serves the layers in it from there instead of storing them again."`
}

// Default returns the configuration of `meshd run` without flags.
func Default() Config {
	return Config{
		DataDir:      defaultDataDir(),
		DrainTimeout: 20 * time.Second,
		Version:      "unknown",
		Mirror: Mirror{
			Addr: "127.0.0.1:65001", DefaultRegistry: "docker.io",
			FirstByteTimeout: 20 * time.Second, ManifestTimeout: 2 * time.Minute,
			TagPeers: []string{"bootstrap"}, AccessTTL: time.Minute, RefusalTTL: 10 * time.Second,
			Stale: 7 * 24 * time.Hour, StalePrivate: 24 * time.Hour,
		},
		Origin: Origin{MirrorsFrom: hostmirrors.DefaultPaths()},
		Seeds:  Seeds{Private: PrivateDisk},
		Admin:  Admin{Addr: "127.0.0.1:65002"},
		P2P: P2P{
			Addrs:             []string{"/ip4/0.0.0.0/tcp/65003", "/ip6/::/tcp/65003"},
			BootstrapInterval: 8 * time.Second,
			MaxPeers:          1024,
		},
		DHT:      DHT{RecordTTL: 45 * time.Minute},
		Gossip:   Gossip{PresenceInterval: 30 * time.Second},
		Topology: Topology{ZoneWindow: 30 * time.Second},
		Exchange: Exchange{DataAddr: ":65004"},
		Store:    Store{CacheSize: 50 << 30, MinFreeShare: leaveFree("/var/lib/kubelet"), ScrubRate: 8 << 20},
	}
}

// leaveFree returns the default of Store.MinFreeShare. kubelet is the directory that a host has if
// it is a node of Kubernetes. There the kubelet removes images when less than 15 % of the disk is
// free, and evicts pods below 10 % or 15 %. On other hosts the store's own default applies.
func leaveFree(kubelet string) (share float64) {
	if _, err := os.Stat(kubelet); err == nil {
		return 0.2
	}
	return 0
}

package mirror

import (
	"cmp"
	"crypto/rand"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/routecheck"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/grants"
)

// Config holds what an operator may tune. A zero field means its default.
type Config struct {
	// DefaultRegistry is the registry for image names that do not name one. Default docker.io.
	DefaultRegistry string

	// Allowed reports whether the operator has allowed a registry that has no settings. That
	// counts for preheats, pins and the questions of peers about tags. The default, nil, allows
	// none.
	Allowed func(registry string) bool

	// TokenKey encrypts the logins in the tokens of clients. Tokens stay valid after a restart if
	// the key is the same. That matters because containerd 1.6 asks for no new token during a
	// pull. The key has 32 bytes. Default: a random key.
	TokenKey []byte

	// LoginsFile is where the mirror saves which registry has accepted each login for the node's
	// address. The file has slow hashes, salted with LoginsKey. Default: no file, and a random key.
	LoginsFile string
	LoginsKey  []byte

	// Checks knows the made-up pulls of setup and doctor, which Stats leave out. Default none.
	Checks *routecheck.Node

	// FirstByteTimeout is how long the mesh may take for the first body byte of a blob. After that, the
	// registry itself is asked for the blob, unless the mesh still expects it. Default 20 s.
	FirstByteTimeout time.Duration
	// ManifestTimeout is how long the registry may take to answer one question: for a manifest, a
	// list, or whether a client may read a blob. A client waits for that long only if the registry
	// answers at /v2/ and nobody else knows the answer. Default 2 min.
	ManifestTimeout time.Duration
	// StallTimeout is how long the mesh may deliver no new byte of a blob after the first one.
	// After that, the registry is asked for the rest, unless the mesh still expects it.
	// Default 60 s.
	StallTimeout time.Duration
	// WriteTimeout is how long a client may take to accept the next chunk of a body, which is at
	// most 1 MiB, or to send the next bytes of a push. Default 15 min, because some clients pack or
	// unpack a layer meanwhile.
	WriteTimeout time.Duration
	// BodyTimeout is how long the mirror waits for a request body that it does not need: the body
	// of a pull's request, which should have none, or the rest of a push that has ended. Default
	// 10 s.
	BodyTimeout time.Duration

	// ManifestMax is the largest manifest in bytes that is passed on. Default 4 MiB, which every
	// registry has to support by the specification.
	ManifestMax int64

	// GrantTTL is how long the registry's permission to read something counts. Default 1 min.
	GrantTTL time.Duration
	// RefusalTTL is how long the registry's refusal of credentials counts. Default 10 s.
	RefusalTTL time.Duration
	// StaleTTL is how long the mirror goes on using a registry's last answers while the registry
	// is unavailable: its permissions for anonymous clients, and which manifest a tag names.
	// Default 7 days. To switch this off, set it to GrantTTL.
	StaleTTL time.Duration
	// StalePrivateTTL is like StaleTTL, for permissions that the registry gave to a client's
	// credentials. Default 24 h.
	StalePrivateTTL time.Duration
	// TagTTL is how long pulls of a tag get the same manifest without asking the registry
	// again. Default 0: each pull asks.
	TagTTL time.Duration
	// TagShare is how old a trusted node's answer may be when this node asks it, instead of the
	// registry, which manifest a public tag names. Default 0: this node asks the registry itself.
	TagShare time.Duration
	// Vouch has patterns REGISTRY/REPOSITORY, with * for any text in the repository. For these, trusted
	// nodes answer in the registry's place.
	Vouch []string
	// Grants says where the responses to credentials are saved, and whether they are shared.
	Grants grants.Config
	// MaxGrants is how many permissions and refusals are kept in memory, about 300 bytes each. A new
	// one replaces the least recently used. Default 65536.
	MaxGrants int
	// MaxTags is how many tags the mirror remembers. The same limit applies to manifests that it
	// remembers by digest. Default 4096.
	MaxTags int

	// MaxRequests is how many requests for one repository are served at once. A registry may have
	// one and a half times as many, and all together three times as many. Further ones get a 429.
	// Default 1024.
	MaxRequests int
}

func (c Config) withDefaults() Config {
	c.DefaultRegistry = cmp.Or(c.DefaultRegistry, oci.DockerHub)
	if c.TokenKey == nil {
		c.TokenKey = make([]byte, 32)
		_, _ = rand.Read(c.TokenKey) // never fails since Go 1.24
	}
	if c.LoginsKey == nil {
		c.LoginsKey = []byte(rand.Text())
	}
	c.FirstByteTimeout = cmp.Or(c.FirstByteTimeout, 20*time.Second)
	c.ManifestTimeout = cmp.Or(c.ManifestTimeout, 2*time.Minute)
	c.StallTimeout = cmp.Or(c.StallTimeout, 60*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 15*time.Minute)
	c.BodyTimeout = cmp.Or(c.BodyTimeout, 10*time.Second)
	c.ManifestMax = cmp.Or(c.ManifestMax, 4<<20)
	c.GrantTTL = cmp.Or(c.GrantTTL, time.Minute)
	c.RefusalTTL = cmp.Or(c.RefusalTTL, 10*time.Second)
	c.StaleTTL = cmp.Or(c.StaleTTL, max(7*24*time.Hour, c.GrantTTL))
	c.StalePrivateTTL = cmp.Or(c.StalePrivateTTL, max(24*time.Hour, c.GrantTTL))
	c.MaxGrants = cmp.Or(c.MaxGrants, 1<<16)
	c.MaxTags = cmp.Or(c.MaxTags, 1<<12)
	c.MaxRequests = cmp.Or(c.MaxRequests, 1024)
	return c
}

// forNames returns the part of the configuration that the resolver needs.
func (c Config) forNames() names.Config {
	return names.Config{
		GrantTTL: c.GrantTTL, RefusalTTL: c.RefusalTTL, StaleTTL: c.StaleTTL, StalePrivateTTL: c.StalePrivateTTL, TagTTL: c.TagTTL, TagShare: c.TagShare,
		Timeout: c.ManifestTimeout, ManifestMax: c.ManifestMax, MaxGrants: c.MaxGrants, MaxTags: c.MaxTags, Vouch: c.Vouch, DefaultRegistry: c.DefaultRegistry,
		Allowed: c.Allowed, Grants: c.Grants,
	}
}

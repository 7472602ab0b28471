package node

import (
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/node/api"
	"github.com/meshd-project/meshd/node/catalog"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/doctor"
	"github.com/meshd-project/meshd/node/fleet"
	"github.com/meshd-project/meshd/node/history"
	"github.com/meshd-project/meshd/node/p2p"
	"github.com/meshd-project/meshd/seed/file"
	"github.com/meshd-project/meshd/seed/notify"
	"github.com/meshd-project/meshd/seed/origin"
	"github.com/meshd-project/meshd/seed/preheat"
)

// This file gives other programs what they need to run a node and to use its admin API. The types
// and functions are defined in other packages.

// The configuration of a node.
type (
	Config         = config.Config
	MirrorConfig   = config.Mirror
	ProxyConfig    = config.Proxy
	ProxyRule      = proxy.Rule
	AdminConfig    = config.Admin
	PreheatConfig  = config.Preheat
	PreheatRule    = notify.Rule
	P2PConfig      = config.P2P
	DHTConfig      = config.DHT
	GossipConfig   = config.Gossip
	TopologyConfig = config.Topology
	ExchangeConfig = config.Exchange
	OriginConfig   = config.Origin
	Registry       = origin.Registry
	FilesConfig    = config.Files
	FileHost       = file.Host
	SeedsConfig    = config.Seeds
	StoreConfig    = config.Store

	Bytes = units.Bytes
	Rate  = units.Rate
)

// Default returns the configuration of `meshd run` without flags.
func Default() Config { return config.Default() }

// ParseRegistry parses a value of --registry. The format is described at Registry.
func ParseRegistry(s string) (Registry, error) { return origin.ParseRegistry(s) }

// ParseBytes parses a size such as 50GiB, 1.5G, 500MB or 4096.
func ParseBytes(s string) (Bytes, error) { return units.ParseBytes(s) }

// Names of the files that a node keeps in its data dir; package config describes them.
const (
	IdentityFile   = config.IdentityFile
	MachineFile    = config.MachineFile
	MeshKeyFile    = config.MeshKeyFile
	PeerAddrFile   = config.PeerAddrFile
	PeersFile      = config.PeersFile
	BlobDir        = config.BlobDir
	ZoneFile       = config.ZoneFile
	CAFile         = config.CAFile
	CAKeyFile      = config.CAKeyFile
	PreheatDir     = config.PreheatDir
	TagsFile       = config.TagsFile
	RevokedFile    = config.RevokedFile
	EvidenceDir    = config.EvidenceDir
	AdminTokenFile = config.AdminTokenFile
)

// CAName is the start of the common name in the certificate of the proxy's certificate authority.
const CAName = proxy.CAName

// ReadSecret reads a file with a secret that the operator gives to a node, such as a token. It
// fails if the file's permissions give others any access, or let the group write.
func ReadSecret(path string) ([]byte, error) { return fileperm.ReadSecret(path) }

// NewMeshKey returns a new random mesh key in libp2p's pnet file format, as `meshd key new` prints
// it.
func NewMeshKey() (string, error) { return p2p.NewMeshKey() }

// RotateMeshKey puts a new key in front of the one in a key file. The old key stays valid until
// RetireMeshKey. It returns the ids of both keys, the new key first.
func RotateMeshKey(path string) ([]string, error) { return p2p.RotateMeshKey(path) }

// RetireMeshKey removes the older of the two keys in a key file, and returns the id of the key
// that remains.
func RetireMeshKey(path string) ([]string, error) { return p2p.RetireMeshKey(path) }

// MeshKeyIDs returns the ids of the keys in a file, the newest first.
func MeshKeyIDs(path string) ([]string, error) { return p2p.MeshKeyIDs(path) }

// The JSON of the admin API.
type (
	Status        = api.Status
	Zone          = api.Zone
	MeshKey       = p2p.MeshKey
	StoreStatus   = api.StoreStatus
	ScrubStatus   = api.ScrubStatus
	StorageStatus = api.StorageStatus
	BucketHealth  = api.BucketHealth
	DHTStatus     = api.DHTStatus
	GossipStatus  = api.GossipStatus
	Peer          = api.Peer
	Pulls         = api.Pulls
	Pull          = api.Pull
	TrafficStep   = history.Step
	PastPull      = history.Pull
	Wait          = history.Wait
	Fleet         = fleet.Report
	FleetGroup    = fleet.Group
	FleetHost     = fleet.Host
	Total         = history.Total
	History       = api.History
	Revoked       = api.Revoked
	RevokedList   = api.RevokedList
	Limits        = api.Limits
	LimitsAnswer  = api.LimitsAnswer
	LimitsChange  = api.LimitsChange
	Cache         = catalog.Catalog
	Removed       = api.Removed
	Pin           = api.Pin
	PreheatJob    = preheat.Job
	KeptImage     = fleet.Kept
	LeftOut       = preheat.LeftOut
	FileRequest   = api.FileRequest
	Check         = doctor.Check
	Level         = doctor.Level
	OutageRequest = api.OutageRequest
	OutageCheck   = api.OutageCheck
)

// Levels of a Check, from good to bad. Skipped is for what the node cannot find out.
const (
	OK      = doctor.OK
	Skipped = doctor.Skipped
	Warn    = doctor.Warn
	Fail    = doctor.Fail
)

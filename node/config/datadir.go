package config

import (
	"os"
	"path/filepath"
)

// Names of the files that a node keeps in its data dir.
const (
	IdentityFile = "identity.key" // ed25519 private key of the peer id, mode 0600
	MachineFile  = "machine"      // a hash that tells the machine for which IdentityFile was made
	MeshKeyFile  = "mesh.key"     // the node's own mesh key, made if the operator gives none, mode 0600
	PeerAddrFile = "peer.addr"    // dialable address with /p2p/ID; exists while the node serves
	PeersFile    = "peers"        // members seen lately, to find the mesh again after a restart
	BlobDir      = "blobs"        // the store
	PinsFile     = "pins"         // a copy of the pins, for when BlobDir is deleted; JSON, mode 0600
	ZoneFile     = "zone"         // the inferred zone, one line
	CAFile       = "ca.crt"       // the proxy's certificate authority, PEM; exists before the mirror listens
	CAKeyFile    = "ca.key"       // private key of CAFile, PEM, mode 0600
	PreheatDir   = "preheat"      // the preheat jobs of this node, a file each
	KeptFile     = "kept"         // which images the hosts of the mesh keep ready; JSON, mode 0600. kept.running counts crashes
	UnpackedFile = "unpacked"     // the images in the runtime that meshd may remove; JSON, mode 0600
	TagsFile     = "tags"         // last digests of tags, used while a registry is unavailable; JSON lines, mode 0600
	GrantsFile   = "grants"       // what registries have allowed and refused; encrypted, mode 0600
	LoginsFile   = "logins"       // which registry owns each login at the node's address; slow hashes, JSON, mode 0600
	PullsFile    = "pulls"        // the pulls of the last 30 days; JSON lines, mode 0600
	TotalsFile   = "totals"       // bytes and pulls of each hour of the last 30 days; JSON, mode 0600

	ZoneLimitFile   = "zone-limit"   // what 'meshd limits --zone' has made of the zone's rate limit; JSON, mode 0600
	FileReadsFile   = "file-reads"   // which stored files without a digest a second read has confirmed; JSON, mode 0600
	BucketNamesFile = "bucket-names" // old blobs in a seed's bucket that unlisted registries may have, mode 0600

	RevokedFile    = "revoked"     // the operator's signed list of revoked peers, mode 0600
	EvidenceDir    = "evidence"    // proofs that peers sent wrong data, at most 256 files
	AdminTokenFile = "admin.token" // the node's own admin token, made if the operator gives none, mode 0600
	AdminCertFile  = "admin.crt"   // the certificate of the admin token, PEM; written at each start without --admin-cert
)

func defaultDataDir() string {
	if os.Getuid() == 0 {
		return "/var/lib/meshd"
	}
	if dir := os.Getenv("XDG_DATA_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "meshd")
	}
	if home, err := os.UserHomeDir(); err == nil {
		return filepath.Join(home, ".local", "share", "meshd")
	}
	return "meshd-data"
}

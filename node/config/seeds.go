package config

import "github.com/meshd-project/meshd/seed/file"

// Values of Seeds.Private.
const (
	PrivateDisk   = "disk"
	PrivateBucket = "bucket"
	PrivateNone   = "none"
)

// Seeds configures what seeds do for other hosts besides reading public layers. Other nodes accept
// these settings too, so that all can share one file.
type Seeds struct {
	// An empty Private means PrivateDisk.
	Private     string      `name:"seed-private" env:"MESHD_SEED_PRIVATE" placeholder:"WHERE" help:"Where a seed keeps the private images that other hosts pull: disk, bucket (also in --seed-storage) or none. A host with none gives seeds no private images (default ${default})."`
	Tunnel      bool        `name:"seed-tunnel" env:"MESHD_SEED_TUNNEL" help:"On a seed: carry the TLS connections of members that have no way out, to the default registry, those in --registry, and their token servers."`
	TunnelAllow []file.Host `name:"seed-tunnel-allow" env:"MESHD_SEED_TUNNEL_ALLOW" type:"commas" sep:";" placeholder:"HOST[:PORT]" help:"Another host that --seed-tunnel leads to, such as the storage of a registry. *.DOMAIN matches all hosts below; may be repeated."`
}

func (c Seeds) validate(report reportFunc) {
	switch c.Private {
	case "", PrivateDisk, PrivateBucket, PrivateNone:
	default:
		report("seed-private", "%q: want disk, bucket or none", c.Private)
	}
	if len(c.TunnelAllow) > 0 && !c.Tunnel {
		report("seed-tunnel-allow", "has no effect without --seed-tunnel")
	}
}

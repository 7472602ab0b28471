package config

import "github.com/meshd-project/meshd/mirror/origin/file"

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
	Private     string      `name:"seed-private" env:"MESHD_SEED_PRIVATE" placeholder:"STORAGE" help:"Where a seed stores the private images that its peers pull: 'disk', 'bucket' (on disk and in --seed-storage) or 'none'. On any node, 'none' also stops that node from offering private images to seeds. Default: ${default}."`
	Tunnel      bool        `name:"seed-tunnel" env:"MESHD_SEED_TUNNEL" help:"Let this seed tunnel TLS connections for peers that have no egress. The tunnel reaches the default registry, the registries in --registry, and their token servers."`
	TunnelAllow []file.Host `name:"seed-tunnel-allow" env:"MESHD_SEED_TUNNEL_ALLOW" type:"commas" sep:";" placeholder:"HOST[:PORT]" help:"Additional server that peers may reach through --seed-tunnel, such as a registry's blob storage. *.DOMAIN matches all subdomains. May be repeated."`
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

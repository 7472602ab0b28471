package doctor

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// The node may not read the clients' logins or ask their daemons. So the commands `meshd setup` and
// `meshd doctor` find out themselves which way pulls take, and ask the node only for what follows.

const probeTimeout = 5 * time.Second

// HostSettings is the response of GET /v1/doctor/host: the settings that connect a node with the
// clients on its host.
type HostSettings struct {
	Host        string   `json:"host"`
	MirrorAddr  string   `json:"mirror_addr"`
	MirrorsFrom []string `json:"mirrors_from"`
	SetupDir    string   `json:"setup_dir"`
	// PrivilegedAddr is the mirror's second address, which clients should prefer.
	PrivilegedAddr string `json:"privileged_addr,omitempty"`
}

// Probe is the body of POST /v1/doctor/registry.
type Probe struct {
	Registry      string `json:"registry"`
	Authorization string `json:"authorization,omitempty"`
	// AtNode means that the client has stored Authorization for the node's address.
	AtNode bool `json:"at_node,omitempty"`
}

// Check returns an error unless the probe names a registry.
func (p Probe) Check() error { return origin.CheckHost(p.Registry) }

// Obstacle is what keeps a node from reading a registry for its clients.
type Obstacle string

// The obstacles.
const (
	NoObstacle     Obstacle = ""
	Unreachable    Obstacle = "unreachable"
	BadCertificate Obstacle = "tls"
	NotAllowed     Obstacle = "not_allowed" // the operator has to list the registry
	WrongPassword  Obstacle = "password"
	PeersRefused   Obstacle = "peers_refused" // the password was not tested, because it failed on other nodes
)

// ProbeResult is the response to a Probe.
type ProbeResult struct {
	Obstacle Obstacle `json:"obstacle,omitempty"`
	Error    string   `json:"error,omitempty"`
	// Status is that of the registry's error response for an image that does not exist, or 0.
	Status   int  `json:"status,omitempty"`
	Listed   bool `json:"listed"`    // the registry is in the node's settings
	Allowed  bool `json:"allowed"`   // setup has allowed the registry
	HasProxy bool `json:"has_proxy"` // the node reaches registries through a proxy
	Proxied  bool `json:"proxied"`   // the node's own proxy serves this registry from the mesh
	// LoginWithheld means that the login was not tested, because it belongs to another registry.
	LoginWithheld bool `json:"login_withheld,omitempty"`
}

// Probe finds out whether the node can read from a registry.
func (n *Node) Probe(ctx context.Context, p Probe) ProbeResult {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	result := ProbeResult{Listed: n.Origin.Listed(p.Registry), HasProxy: n.HasProxy(), Proxied: n.Proxied(p.Registry)}
	err := n.tryProbe(ctx, p)
	result.Obstacle = obstacleOf(err)
	result.Status = oci.Status(err)
	if result.Obstacle != NoObstacle {
		result.Error = firstLine(err)
	}
	return result
}

var errWrongPassword = errors.New("the registry refuses the password")

func (n *Node) tryProbe(ctx context.Context, p Probe) error {
	if p.Authorization == "" {
		return n.askRegistry(ctx, p.Registry, "")
	}
	result, err := n.Origin.CheckLogin(ctx, n.missingImage(p.Registry, p.Authorization))
	if result == origin.LoginWrong || result == origin.LoginDenied {
		return errWrongPassword
	}
	return err
}

func obstacleOf(err error) Obstacle {
	var response *origin.Error
	switch {
	case errors.Is(err, errWrongPassword):
		return WrongPassword
	case errors.Is(err, origin.ErrPeersRefused):
		return PeersRefused
	case err == nil, errors.As(err, &response) && response.Status != 0:
		return NoObstacle
	case isTLSError(err):
		return BadCertificate
	case errors.Is(err, origin.ErrRefused):
		return NotAllowed
	}
	return Unreachable
}

// askRegistry requests an image that does not exist.
func (n *Node) askRegistry(ctx context.Context, registry, authorization string) error {
	resp, err := n.Origin.Do(ctx, n.missingImage(registry, authorization))
	if err == nil {
		resp.Body.Close()
	}
	return err
}

func (n *Node) missingImage(registry, authorization string) origin.Request {
	return origin.Request{
		Ref: oci.Ref{Registry: registry, Repository: "meshd/doctor"}, Method: http.MethodHead, Path: "manifests/doctor",
		Runtime: n.Origin.HostRuntime(registry), Authorization: authorization,
	}
}

func isTLSError(err error) bool { return strings.Contains(err.Error(), "tls: ") }

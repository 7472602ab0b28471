package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
)

// Command is `meshd join`.
type Command struct {
	Zone    string `placeholder:"NAME" help:"Name of this host's zone: its data centre or availability zone (default: as it is, or inferred from round-trip times)."`
	Yes     bool   `short:"y" help:"Set up the container clients of this host without asking. Join reloads them, but never restarts them."`
	Leave   bool   `help:"Do not ask before this host leaves a mesh that has other hosts."`
	Config  string `placeholder:"FILE" help:"The node's settings (default: those of the service, or /etc/meshd/meshd.yaml)."`
	MeshKey string `placeholder:"FILE" help:"The node's key file (default: that of the service, or mesh.key beside the settings)."`
	cli.AdminFlags
}

// CheckArguments refuses a command line that has an invitation, without repeating it.
func CheckArguments(args []string) error {
	if slices.ContainsFunc(args, invitationWord.MatchString) {
		return cli.Usagef("an invitation is a secret, and sudo logs arguments. Run `sudo meshd join` alone, and paste the line when it asks")
	}
	return nil
}

// Help is the longer text of --help.
func (*Command) Help() string {
	return `Run "sudo meshd invite" on a host of the mesh, and paste its line when join asks for it. Or use a pipe:` +
		"\n\n\tssh FIRST sudo meshd invite | sudo meshd join"
}

// Run connects this host to the mesh of an invitation.
func (c *Command) Run(ctx context.Context, std cli.Streams, read ReadSettings) error {
	if err := checkZone(c.Zone); err != nil {
		return cli.Usagef("%w", err)
	}
	h, err := findHost(ctx, c.Config, c.MeshKey, read)
	if err != nil {
		return err
	}
	c.followSettings(h.settings)
	inv, err := readInvitation(ctx, os.Stdin, std.Err)
	if err != nil {
		return fmt.Errorf("%w. Nothing was changed", err)
	}
	// If the terminal or the ssh connection closes, join still has to put the old files back.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
	defer stop()
	j := joining{Command: c, host: h, invitation: inv, user: user{out: std.Out, canAsk: isTerminal(std.Err)}}
	return j.run(ctx)
}

func checkZone(zone string) error {
	c := config.Default()
	c.Zone = zone
	return c.Validate()
}

// followSettings makes join look for the node where its settings say, unless a flag says otherwise.
func (c *Command) followSettings(node config.Config) {
	defaults := config.Default()
	if c.AdminAddr == defaults.Admin.Addr {
		c.AdminAddr = node.Admin.Addr
	}
	if c.DataDir == defaults.DataDir {
		c.DataDir = node.DataDir
	}
	c.AdminTokenFile = cmp.Or(c.AdminTokenFile, node.Admin.TokenFile)
}

var errOtherMesh = errors.New("this host is in a mesh with other hosts, and the invitation does not have their key. Nothing was changed. " +
	"If the invitation is outdated or from the wrong host, get another one. If this host should leave its mesh, give --leave")

// joining is one run of `meshd join`.
type joining struct {
	*Command
	host       host
	invitation invitation
	user       user
}

func (j *joining) run(ctx context.Context) error {
	before, _ := statusOf(ctx, &j.AdminFlags) // the node need not run
	change, err := planKey(j.host, j.invitation, before.Members > 0)
	if err != nil {
		return err
	}
	settings := j.settings(ctx, before, change.isSameMesh)
	if err := change.planSettings(j.host, settings); err != nil {
		return err
	}
	if change.leavesMesh && !j.mayLeave(ctx) {
		return errOtherMesh
	}
	if j.host.service == nil {
		return j.writeFiles(change, settings)
	}

	checks, err := j.connect(ctx, change)
	if err != nil {
		return err
	}
	j.tellChange(change, settings)
	if err := j.checkPorts(ctx, checks); err != nil {
		return err
	}
	clients := clients{admin: &j.AdminFlags, user: j.user}
	_, failure := clients.offerSetup(ctx, j.Yes)
	if ctx.Err() != nil {
		return errors.New("interrupted. This host is in the mesh; to set up its clients, run join again")
	}
	after, err := clients.tellVerdict(ctx)
	if err == nil && j.Zone != "" && after.Zone != j.Zone {
		err = fmt.Errorf("the node's zone is %s, not %s: a flag or variable of the service overrides the file", after.Zone, j.Zone)
	}
	return errors.Join(failure, err)
}

func statusOf(ctx context.Context, node *cli.AdminFlags) (s api.Status, err error) {
	err = node.Do(ctx, http.MethodGet, "/v1/status", nil, &s)
	return s, err
}

// isInviter reports whether the node with this status has made the invitation.
func (j *joining) isInviter(s api.Status) bool { return s.PeerID == j.invitation.PeerID }

// settings returns what join writes into meshd.yaml. If the host is in this mesh already, join
// keeps the operator's values of `bootstrap` and only adds to them, because that setting also says
// which nodes are trusted.
func (j *joining) settings(ctx context.Context, node api.Status, isSameMesh bool) (list []setting) {
	var kept []string
	if isSameMesh {
		kept = j.host.settings.P2P.Bootstrap
	}
	if !j.isInviter(node) {
		if addrs := j.invitation.bootstrap(ctx, kept); len(addrs) > len(kept) {
			list = append(list, setting{"bootstrap", addrs})
		}
	}
	if j.Zone != "" {
		list = append(list, setting{"zone", j.Zone})
	}
	return list
}

func (j *joining) mayLeave(ctx context.Context) bool {
	const question = "This host is in a mesh with other hosts, and the invitation does not have their key.\nThe new mesh could read the images in this host's cache. Leave the old mesh?"
	return j.Leave || j.user.agrees(ctx, question, usuallyNo)
}

// writeFiles is the whole join on a host where systemd does not start the node.
func (j *joining) writeFiles(change *change, settings []setting) error {
	if err := change.write(); err != nil {
		return errors.Join(err, change.restore())
	}
	j.tellChange(change, settings)
	j.user.tell("No systemd service uses these files, so it is not checked whether the host can join. Start or restart the node:")
	j.user.tell("  %s", j.host.startCommand())
	j.user.tell(`Then run "meshd setup" for your container client, and "meshd doctor".`)
	return nil
}

// connect applies the change and waits for a peer. If none comes, it undoes the change.
func (j *joining) connect(ctx context.Context, change *change) (checks meshChecks, err error) {
	service := j.host.service
	steady := context.WithoutCancel(ctx) // an interrupt must not leave the service half changed
	wasActive := service.do(steady, "is-active") == nil
	if err = change.apply(steady, service); err == nil {
		checks, err = j.waitForPeer(ctx)
	}
	if err == nil {
		return checks, j.enable(steady)
	}
	checks.print(j.user)
	if stuck := change.restore(); stuck != nil {
		return nil, errors.Join(err, safetext.Block("Join could not put the old files back:"), stuck)
	}
	if change.resume(steady, service, wasActive) != nil {
		return nil, errors.Join(err, safetext.Block("The old key and settings are back, but the node does not start with them. To see why, run: sudo meshd doctor"))
	}
	return nil, errors.Join(err, safetext.Block("The key and the settings are as before, and so are this host's pulls"))
}

// enable makes the node start at boot. A package for rpm leaves that to the operator.
func (j *joining) enable(ctx context.Context) error {
	if j.host.service.do(ctx, "is-enabled") == nil {
		return nil
	}
	return j.host.service.do(ctx, "enable")
}

func (j *joining) tellChange(change *change, settings []setting) {
	if len(change.edits) == 0 {
		j.user.tell("The key and the settings need no change.")
		return
	}
	if change.newKey {
		j.user.tell("Wrote the mesh key to %s.", j.host.keyFile)
	}
	if change.backup != "" {
		j.user.tell("The old key is in %s.", change.backup)
	}
	for _, s := range settings {
		j.user.tell("%s has %s", j.host.configFile, s)
	}
	if old := j.host.settings.P2P.Bootstrap; len(old) > 0 && !change.isSameMesh {
		j.user.tell("Before, it had %s", setting{"bootstrap", old})
	}
}

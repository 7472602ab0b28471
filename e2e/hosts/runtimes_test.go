//go:build linux

package hosts

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	credentials      = harness.User + ":" + harness.Password
	loginFlags       = " -u " + harness.User + " -p '" + harness.Password + "'"
	containerdSocket = "/run/containerd/containerd.sock"
)

// runtime is a client on a machine. Its methods return what the commands print.
type runtime interface {
	// pull prints the digest of the image's manifest or configuration.
	pull(ref string) (string, error)
	// build makes the image ref from base, and prints its diff IDs. It may be unsupported.
	build(base, ref string) (string, error)
	// push pushes a local image under the name ref.
	push(local, ref string) (string, error)
	// images returns a sorted line for each image.
	images() []string
}

// newHost starts a machine with the site's runtime.
func (s *site) newHost() *machine {
	m := s.newMachine()
	switch s.host.client {
	case "docker":
		m.installDocker("")
	case "containerd":
		m.installContainerd()
	case "nerdctl":
		m.installNerdctl()
	case "podman":
		m.installPodman()
	}
	return m
}

// installDocker starts dockerd with more flags, and without a network for containers.
func (m *machine) installDocker(flags string) {
	h := m.host
	m.write("/etc/docker/daemon.json", m.daemonJSON())
	m.installCA("/etc/docker/certs.d")
	if h.egress == registryCache {
		m.writeHostsTOML("/etc/docker/certs.d")
	}
	m.giveProxy("docker")
	m.write("/etc/containerd/config.toml", `disabled_plugins = ["cri"]`)
	m.startContainerd()
	m.enable(&service{
		name: "docker", socket: "/run/docker.sock", probe: "docker version",
		command: "dockerd --containerd " + containerdSocket +
			" --bridge none --iptables=false --ip6tables=false --userland-proxy=false " + flags,
	})
	if h.generation == harness.Debian {
		m.shellEnv = []string{"DOCKER_BUILDKIT=0"} // the default of Docker 20.10
	} else {
		m.write(home+"/.docker/config.json", fmt.Sprintf(`{"cliPluginsExtraDirs": [%q]}`, m.buildx))
	}
	if h.behindProxy() || h.trust == certsDir {
		// buildx would fetch tokens itself, without the daemon's proxy and CA.
		m.shellEnv = append(m.shellEnv, "BUILDKIT_NO_CLIENT_TOKEN=true")
	}
	m.useCLI()
}

func (m *machine) daemonJSON() string {
	h := m.host
	config := map[string]any{"log-level": "info"}
	if h.store == classicStore {
		config["storage-driver"] = "overlay2"
		config["features"] = map[string]bool{"containerd-snapshotter": false}
	}
	if h.trust == insecure {
		config["insecure-registries"] = []string{h.registry}
	}
	switch h.egress {
	case hubCache:
		config["registry-mirrors"] = []string{"http://" + cache}
	case proxyInConfig:
		config["proxies"] = map[string]string{"http-proxy": proxyURL, "https-proxy": proxyURL, "no-proxy": noProxy}
	}
	text, err := json.MarshalIndent(config, "", "  ")
	harness.Must(m.t, err)
	return string(text)
}

// installContainerd starts containerd for a kubelet. It has config_path only if it needs it.
func (m *machine) installContainerd() {
	const certs = "/etc/containerd/certs.d"
	h := m.host
	m.installCA(certs)
	if h.trust == insecure || h.egress == registryCache {
		m.writeHostsTOML(certs)
	}
	if h.egress == hubCache {
		m.write(certs+"/docker.io/hosts.toml", "server = \"https://registry-1.docker.io\"\n"+cacheTable)
	}
	if _, err := m.try("test -d %s", certs); err == nil {
		m.write("/etc/containerd/config.toml",
			fmt.Sprintf("version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".registry]\n  config_path = %q\n", certs))
	} else {
		m.run("containerd config default >/etc/containerd/config.toml")
	}
	m.giveProxy("containerd")
	m.startContainerd()
	m.runtime = kubelet{m}
}

// installNerdctl starts the same containerd. nerdctl connects to the registry itself for a login.
func (m *machine) installNerdctl() {
	m.installContainerd()
	if m.host.behindProxy() {
		m.shellEnv = proxyEnv
	}
	m.useCLI()
	m.runtime = nerdctl{cli{m}}
}

func (m *machine) startContainerd() {
	m.enable(&service{name: "containerd", command: "containerd", socket: containerdSocket, probe: "ctr version"})
}

// installPodman writes podman's settings for a machine without systemd.
func (m *machine) installPodman() {
	h := m.host
	m.write("/etc/containers/policy.json", `{"default": [{"type": "insecureAcceptAnything"}]}`)
	m.write("/etc/containers/containers.conf", containersConf("/run"))
	m.write("/etc/containers/storage.conf",
		"[storage]\ndriver = 'vfs'\nrunroot = '/run/containers/storage'\ngraphroot = '/var/lib/containers/storage'\n")
	if h.rootless {
		m.write("/etc/containers/registries.conf", "")
		m.configureAnnsPodman()
	} else {
		m.write("/etc/containers/registries.conf", h.registriesConf())
	}
	m.installCA("/etc/containers/certs.d")
	if h.generation == harness.Current {
		// A patch of conda-forge makes podman read only the user's settings.
		m.run("mkdir -p ~/.config; ln -s /etc/containers ~/.config/")
	}
	if h.behindProxy() {
		m.shellEnv = proxyEnv
	}
	m.useCLI()
}

// containersConf puts podman's networks below dir. Otherwise conda-forge's podman would write to
// the folder in which it is installed.
func containersConf(dir string) string {
	return "[engine]\ncgroup_manager = 'cgroupfs'\nevents_logger = 'none'\n" +
		"[network]\nnetwork_config_dir = '" + dir + "/networks'\n"
}

func (h host) registriesConf() (text string) {
	const mirror = "[[registry.mirror]]\nlocation = \"" + cache + "\"\ninsecure = true\n"
	if h.trust == insecure || h.egress == registryCache {
		text = fmt.Sprintf("[[registry]]\nlocation = %q\ninsecure = %t\n", h.registry, h.trust == insecure)
	}
	switch h.egress {
	case registryCache:
		text += mirror
	case hubCache:
		text += "[[registry]]\nlocation = \"docker.io\"\n" + mirror
	}
	return text
}

// installCA puts the company's CA into a certs.d folder, if the host has it there.
func (m *machine) installCA(certs string) {
	if m.host.trust == certsDir {
		m.write(certs+"/"+m.host.registry+"/ca.crt", m.registry.companyCA)
	}
}

const (
	onlyPulls  = "  capabilities = [\"pull\", \"resolve\"]\n"
	cacheTable = "\n[host.\"http://" + cache + "\"]\n" + onlyPulls
)

// writeHostsTOML writes the user's own hosts.toml for a registry that has a cache, or no TLS.
func (m *machine) writeHostsTOML(certs string) {
	h := m.host
	dir := certs + "/" + h.registry
	scheme := "https"
	if h.trust == insecure {
		scheme = "http"
	}
	text := fmt.Sprintf("server = \"%s://%s\"\n", scheme, h.registry)
	switch {
	case h.trust == certsDir: // the cache has the same CA
		text += fmt.Sprintf("ca = %[1]q\n\n[host.\"https://%[2]s\"]\n  ca = %[1]q\n", dir+"/ca.crt", cacheWithTLS) + onlyPulls
	case h.egress == registryCache:
		text += cacheTable
	default: // containerd 1.6 ignores a file without a host
		text += fmt.Sprintf("\n[host.\"%s://%s\"]\n", scheme, h.registry)
	}
	m.write(dir+"/hosts.toml", text)
}

// giveProxy puts the company's proxy into the environment of a service, if the host has it there.
func (m *machine) giveProxy(service string) {
	if m.host.egress == proxyInEnv {
		m.write(dropInDir(service)+"/http-proxy.conf", "[Service]\nEnvironment=\""+strings.Join(proxyEnv, `" "`)+"\"\n")
	}
}

// cli is docker or podman, which have the same commands.
type cli struct{ *machine }

// program returns the start of a line for root's shell that runs the user's client.
func (h host) program() string {
	if h.rootless {
		return asAnn + h.client
	}
	return h.client
}

func (m *machine) useCLI() {
	m.runtime = cli{m}
	if m.host.login {
		m.run("%s login %s %s", m.host.program(), loginFlags, m.host.registry)
	}
}

func (c cli) pull(ref string) (string, error) { return c.try("%s pull %s", c.host.program(), ref) }

func (c cli) build(base, ref string) (string, error) {
	c.writeDockerfile(base)
	return c.try("%[1]s build -t %[2]s /run/src; %[1]s image inspect -f {{.RootFS.Layers}} %[2]s", c.host.program(), ref)
}

func (m *machine) writeDockerfile(base string) {
	m.write("/run/src/Dockerfile", "FROM "+base+"\nCOPY Dockerfile /\n")
}

func (c cli) push(local, ref string) (string, error) {
	return c.try("%[1]s tag %[2]s %[3]s; %[1]s push %[3]s", c.host.program(), local, ref)
}

func (c cli) images() []string {
	return c.sortedLines(c.host.program() + " images --all --format '{{.Repository}}:{{.Tag}} {{.ID}}'")
}

// sortedLines returns what a command prints, without its warnings.
func (m *machine) sortedLines(command string) []string {
	return slices.Sorted(strings.Lines(m.run("%s 2>/dev/null", command)))
}

// nerdctl has docker's commands, but cannot build without a buildkitd.
type nerdctl struct{ cli }

func (n nerdctl) pull(ref string) (string, error) {
	return n.try("nerdctl pull --quiet %[1]s; nerdctl image inspect -f {{.RepoDigests}} %[1]s", ref)
}

func (nerdctl) build(string, string) (string, error) { return "", errors.ErrUnsupported }

// kubelet pulls as Kubernetes does, with the login as a pull secret. It pushes with ctr.
type kubelet struct{ *machine }

func (k kubelet) pull(ref string) (string, error) {
	secret := ""
	if k.host.login && strings.HasPrefix(ref, k.host.registry+"/") {
		secret = harness.User + " '" + harness.Password + "'"
	}
	return k.try("%s %s %s %s", k.cripull, containerdSocket, ref, secret)
}

func (k kubelet) images() []string { return k.sortedLines("ctr -n k8s.io images ls -q") }

func (kubelet) build(string, string) (string, error) { return "", errors.ErrUnsupported }

func (k kubelet) push(local, ref string) (string, error) {
	flags := "--hosts-dir /etc/containerd/certs.d"
	if k.host.login {
		flags += " --user '" + credentials + "'"
	}
	env := strings.Join(k.services["containerd"].env, " ") // ctr 1 connects to the registry itself
	return k.try("%s ctr -n k8s.io images push %s %s %s", env, flags, ref, local)
}

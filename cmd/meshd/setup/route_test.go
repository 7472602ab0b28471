package setup

import (
	"errors"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

func TestDoctorWarnsOfDockersRouteUntilItsCommandWasRun(t *testing.T) {
	insecure := tree{daemonJSON: `{"insecure-registries": ["http://harbor.test"]}`}
	for name, row := range map[string]struct {
		daemon       daemons.Docker
		files, later tree
		flags, why   string
	}{
		"a runner's login":      {files: tree{"home/ci/" + dockerConfig: `{"auths": {"https://harbor.test/v2/": {}}}`}, why: "private pulls bypass"},
		"the classic store":     {daemon: daemons.Docker{ClassicStore: true}, why: "classic image store"},
		"insecure":              {files: insecure, why: "one of docker's insecure-registries"},
		"insecure since setup":  {flags: harborLogin, later: insecure, why: "ignores its entry"},
		"secure since setup":    {files: insecure, flags: harborLogin, later: tree{daemonJSON: "{}"}, why: "still allows plain HTTP"},
		"a folder since setup":  {later: tree{harborDir + "ca.crt": "x"}, why: "overrides _default"},
		"a new CA":              {files: tree{harborDir + "ca.crt": "x"}, later: tree{harborDir + "new.crt": "x"}, why: "have changed"},
		"a client certificate":  {files: tree{harborDir + "client.cert": "x"}, why: "overrides _default"},
		"the user's hosts.toml": {files: tree{harborDir + hostsFile: "skip_verify = true\n"}, why: "overrides _default"},
		"another node's CA":     {flags: harborProxy, later: tree{harborDir + caName: "x"}, why: "current CA"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newDockerHost(t, row.daemon, row.files)
			h.setup(row.flags)
			row.later.write(t, h.root)
			c := h.route("harbor.test").Check()
			if c.Level == doctor.Skipped || !strings.Contains(c.Found, row.why) {
				t.Fatalf("got %+v, want a warning with %q", c, row.why)
			}
			flags, _, _ := strings.Cut(strings.TrimPrefix(c.Do, "meshd setup docker"), "--root")
			h.setup(flags)
			if c := h.route("harbor.test").Check(); c.Level != doctor.Skipped { // no client has pulled
				t.Errorf("after setup%s: %+v", flags, c)
			}
		})
	}
}

func TestRouteWaitsForTheRunningDocker(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{Installed: "29.8.0", ClassicStore: true}, nil)
	h.setup(harborProxy)
	h.daemon.Version = "29.8.0"
	for registry, want := range map[string]string{"docker.io": "systemctl reload docker", "harbor.test": "systemctl restart docker"} {
		r := client{name: "docker"}.missed(host{}, h.route(registry), errors.New("Error response from daemon: denied"))
		if r.PublicWay != Bypass || r.Command != want {
			t.Errorf("%v: %q, want %q", r, r.Command, want)
		}
	}
}

func TestOnlyTheLoginThatReachesMeshdCounts(t *testing.T) {
	const own = "Basic own"
	for flags, want := range map[string]string{"": "", harborLogin: "Basic " + encodedRobot, harborProxy: own} {
		h := newDockerHost(t, daemons.Docker{}, nil)
		h.setup(flags)
		if got := h.route("harbor.test").Login(t.Context(), own); got != want {
			t.Errorf("after setup %s: %q, want %q", flags, got, want)
		}
	}
}

func TestNodesObstacleChangesTheRoute(t *testing.T) {
	route := Route{proxy: "http://proxy", copyProxy: "copy", newLogin: "log in"}.withWays(Mesh, Mesh)
	for result, want := range map[doctor.ProbeResult]string{
		{}:                               "",
		{Obstacle: doctor.Unreachable}:   "copy",
		{Obstacle: doctor.WrongPassword}: "log in",
		{Obstacle: doctor.Unreachable, HasProxy: true}: "",
	} {
		if c := route.after(result).Check(); c.Do != want || (c.Level == doctor.OK) != (want == "") {
			t.Errorf("%+v: %+v, want %q", result, c, want)
		}
	}
}

func TestPlainSetupPrintsACommandForEachRegistry(t *testing.T) {
	t.Setenv("HOME", "/root")
	for _, name := range []string{"DOCKER_CONFIG", "REGISTRY_AUTH_FILE"} {
		t.Setenv(name, "")
	}
	files := tree{
		"root/" + dockerConfig:                                  `{"auths": {"harbor.test": {"auth": "` + encodedRobot + `"}, "x.test; reboot": {}}}`,
		"etc/containerd/config.toml":                            "version = 2\n[plugins.'io.containerd.grpc.v1.cri'.registry.configs.'lab.test'.auth]\nusername = 'u'\n",
		"var/lib/containers/storage/overlay-images/images.json": `[{"names": ["lab.test/app:v1", "localhost/mine:latest"]}]`,
	}
	for client, want := range map[string]string{
		"docker":     "meshd setup docker --registry harbor.test --credentials docker",
		"containerd": "meshd setup containerd --registry lab.test --credentials FILE",
		"podman":     "meshd setup podman --registry docker.io,ghcr.io,harbor.test,lab.test,quay.io,registry.k8s.io",
		"crio":       "--tls-verify=false 127.0.0.1:16/harbor.test",
	} {
		root := t.TempDir()
		files.write(t, root)
		said, err := setUp(t, root, client)
		if err != nil || !strings.Contains(said, want) {
			t.Errorf("%v, want %q in:\n%s", err, want, said)
		}
		if strings.Contains(said, "Authorization") || strings.Contains(said, "reboot") {
			t.Errorf("setup has taken too much from the logins:\n%s", said)
		}
	}
}

func TestDoctorWarnsOfWhatOnlyTheNodeKnows(t *testing.T) {
	for want, route := range map[string]Route{
		"does not serve it":  {proxied: true},
		"several registries": {sharedLogin: true, loggedIn: true},
		"former proxy":       {proxyChanged: true, copyProxy: "copy"},
	} {
		route = route.withWays(Mesh, Mesh)
		c := route.after(doctor.ProbeResult{Obstacle: doctor.Unreachable, HasProxy: true}).Check()
		if c.Level != doctor.Warn || !strings.Contains(c.Found, want) {
			t.Errorf("got %+v, want a warning with %q", c, want)
		}
	}
}

func TestRouteFollowsALoginThatNamesItsRegistry(t *testing.T) {
	const named, plain = "Basic YUBoLnRlc3Q6Yg==", "Basic YTpi" // a@h.test:b and a:b
	route := Route{Client: "podman", Registry: "h.test", login: named}.withWays(Mesh, Mesh)
	if got := route.Login(t.Context(), ""); got != plain {
		t.Errorf("the registry would get %q", got)
	}
	route.Registry = "other.test:5000"
	route = route.after(doctor.ProbeResult{LoginWithheld: true})
	if route.PrivateWay != Bypass || !strings.Contains(route.Remedy(), "USER@other.test.port-5000") {
		t.Errorf("%s: %s", route, route.Remedy())
	}
}

package setup

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/runtimes/routecheck"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// fakeClient has files that say one thing, and pulls that may do another.
type fakeClient struct {
	files      Route
	mirror     string // "" if it goes to the registry
	sendsLogin bool
	says       string
	logins     []daemons.Login // of its pulls so far
}

func (*fakeClient) registries() []string        { return nil }
func (*fakeClient) rootsRegistries() []string   { return nil }
func (f *fakeClient) route(_, _ string) Route   { return f.files }
func (*fakeClient) Check(context.Context) error { return nil }

func (f *fakeClient) Pull(ctx context.Context, image string, login daemons.Login) error {
	f.logins = append(f.logins, login)
	if f.mirror == "" {
		return errors.New(f.says)
	}
	repository, tag, _ := strings.Cut(image, ":")
	req, _ := http.NewRequestWithContext(ctx, http.MethodHead, f.mirror+"/v2/"+repository+"/manifests/"+tag, nil)
	if f.sendsLogin && login == daemons.StoredLogin {
		req.SetBasicAuth("ann", "secret")
	}
	resp, err := http.DefaultClient.Do(req)
	if err == nil {
		resp.Body.Close()
	}
	return err
}

// startNode returns a host whose node knows checks.
func startNode(t *testing.T) host {
	checks := routecheck.NewNode()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !checks.Serve(w, r) {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	address := strings.TrimPrefix(server.URL, "http://")
	return host{root: "/", addr: address, local: address}
}

func TestOnlyWhatTheNodeHasSeenIsMesh(t *testing.T) {
	right := Route{
		Registry: "docker.io", PublicWay: NotChecked, PrivateWay: NotChecked, loggedIn: true,
		keepsLogin: "it keeps its login", newLogin: "log in", unread: fault{"it has not read its files", "restart"},
	}
	findsLogin := right
	findsLogin.findsLogin = true
	const refused = "docker.io says no"
	for name, row := range map[string]struct {
		client          fakeClient
		asksNode        bool
		reloads         []string
		public, private Way
		level           doctor.Level
		remedy          string
		pulls           int
	}{
		"all arrives": {
			client: fakeClient{files: right, sendsLogin: true}, asksNode: true,
			public: Mesh, private: Mesh, level: doctor.OK, pulls: 2,
		},
		"all arrives although the files say otherwise": {
			client: fakeClient{files: right.bypass("no mirror", "setup"), sendsLogin: true}, asksNode: true,
			public: Mesh, private: Mesh, level: doctor.OK, pulls: 2,
		},
		"the login does not arrive": {
			client: fakeClient{files: right}, asksNode: true,
			public: Mesh, private: Bypass, level: doctor.Warn, remedy: "log in", pulls: 2,
		},
		"nothing arrives although the files are right": {
			client: fakeClient{files: right, says: refused},
			public: Bypass, private: Bypass, level: doctor.Warn, remedy: "restart", pulls: 1,
		},
		"only another login hides the user's": {
			client: fakeClient{files: findsLogin, says: refused},
			public: Bypass, private: Bypass, level: doctor.Warn, remedy: "restart", pulls: 1,
		},
		"nothing arrives before the reload": {
			client: fakeClient{files: right, says: refused}, reloads: []string{"reload"},
			public: AfterReload, private: AfterReload, level: doctor.Warn, remedy: "reload", pulls: 1,
		},
		"nothing explains the bypass": {
			client: fakeClient{files: Route{Registry: "docker.io"}, says: refused},
			public: Bypass, private: Bypass, level: doctor.Warn, remedy: "no remedy is known", pulls: 1,
		},
		"the client fails before it asks anybody": {
			client: fakeClient{files: right, says: "no policy.json"},
			public: NotChecked, private: NotChecked, level: doctor.Skipped, remedy: "repair podman, and run: meshd doctor", pulls: 1,
		},
		"another mirror comes first": {
			client: fakeClient{files: func() Route { r := right.bypass("behind", "move"); r.shadowed = true; return r }()}, asksNode: true,
			public: Bypass, private: Bypass, level: doctor.Warn, remedy: "move",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := startNode(t)
			h.reloads = row.reloads
			if row.asksNode {
				row.client.mirror = h.url()
			}
			r := routesOf(t.Context(), h, []client{{name: "podman", router: &row.client, Puller: &row.client}}, "")[0]
			if r.PublicWay != row.public || r.PrivateWay != row.private || r.Public != (row.public == Mesh) || r.Private != (row.private == Mesh) {
				t.Errorf("got %+v, want %s and %s", r, row.public, row.private)
			}
			if c := r.Check(); c.Level != row.level || c.Do != row.remedy {
				t.Errorf("got %+v, want %s with %q", c, row.level, row.remedy)
			}
			// A pull that may go to the registry does not have the user's login.
			first := map[bool]daemons.Login{false: daemons.NoLogin, true: daemons.MadeUpLogin}[row.client.files.findsLogin]
			if want := []daemons.Login{first, daemons.StoredLogin}[:row.pulls]; !slices.Equal(row.client.logins, want) {
				t.Errorf("the pulls had the logins %v, want %v", row.client.logins, want)
			}
		})
	}
}

// leanCRI is daemons.CRI as a lean build has it.
type leanCRI struct{ daemons.Puller }

func (leanCRI) Check(context.Context) error { return daemons.ErrLean }

// That nerdctl uses the mesh says nothing about the pulls of Kubernetes.
func TestLeanBuildCallsTheRouteOfContainerdUnchecked(t *testing.T) {
	h := startNode(t)
	files := Route{Registry: "docker.io", PublicWay: NotChecked, PrivateWay: NotChecked}
	nerdctl := &fakeClient{files: files, mirror: h.url(), sendsLogin: true}
	clients := working(
		h.checked(t.Context(), client{name: "containerd", router: nerdctl, Puller: leanCRI{}}),
		client{name: "nerdctl", router: nerdctl, Puller: nerdctl})
	routes := routesOf(t.Context(), h, clients, "")
	if len(routes) != 2 || !routes[1].Private {
		t.Fatalf("got %v, want a route of containerd, and a proved one of nerdctl", routes)
	}
	const want = "containerd, docker.io: public and private pulls are not checked: this is a lean build"
	if c := routes[0].Check(); c.Level != doctor.Skipped || !strings.HasPrefix(c.Found, want) {
		t.Errorf("got %+v, want %q", c, want)
	}
}

func TestTableHasTheWorstWayOfAllClients(t *testing.T) {
	root := Route{Client: "podman", Registry: "quay.io"}.withWays(Mesh, Mesh)
	ann := root.bypass("her own file", "runuser")
	ann.User, ann.advice = "ann", "setup  # as ann"
	var out bytes.Buffer
	printRoutes(&out, []Route{root, ann})
	want := `REGISTRY  PUBLIC  PRIVATE  WHY
quay.io   bypass  bypass   ann's podman: her own file
for quay.io: setup  # as ann
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}

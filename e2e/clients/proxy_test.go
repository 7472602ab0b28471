package clients

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/meshd-project/meshd/e2e/harness"
)

// checkTag returns an error unless the registry has a tag, given as REPOSITORY:TAG. It asks the
// registry itself, not the node.
func checkTag(t testing.TB, r *harness.TLSRegistry, repo string) error {
	t.Helper()
	ref, err := name.NewTag(r.Addr + "/" + repo)
	harness.Must(t, err)
	_, err = remote.Head(ref, remote.WithTransport(r.Client(t).Transport),
		remote.WithAuth(&authn.Basic{Username: harness.User, Password: harness.Password}))
	return err
}

// trustProxyCA makes docker on this host trust the node's certificate authority for some
// registries until the test ends.
func trustProxyCA(t testing.TB, n *harness.Node, hosts ...string) {
	t.Helper()
	args := []string{"ca", "install", "--data-dir", n.Dir}
	for _, h := range hosts {
		args = append(args, "--docker", h)
	}
	_, err := harness.Run(harness.Meshd(t), args...)
	harness.Must(t, err)
	t.Cleanup(func() {
		if _, err := harness.Run(harness.Meshd(t), append(args, "--undo")...); err != nil {
			t.Error(err)
		}
	})
}

// dockerd uses the node as its HTTPS proxy. It pulls public images through the mesh, needs a login
// for private ones, and its pushes reach the registry.
func TestDockerThroughTheProxy(t *testing.T) {
	t.Parallel()
	harness.EachGeneration(t, testDockerThroughTheProxy)
}

func testDockerThroughTheProxy(t *testing.T, g harness.Generation) {
	n := harness.NewNetwork(t)
	suffix := strings.ReplaceAll(n.Prefix, ".", "-") + ".e2e.invalid:5443"
	open := harness.StartTLSRegistry(t, n, 210, "open-"+suffix, false)
	private := harness.StartTLSRegistry(t, n, 211, "private-"+suffix, true)
	img := pushTLS(t, open, "team/app", 2*harness.MiB, harness.MiB)
	node := harness.StartProxyNode(t, n, "--registry", open.Flag(), "--registry", private.Flag())
	trustProxyCA(t, node, open.Name, private.Name)
	d := g.StartDocker(t, n.Host(200)+":1", "HTTP_PROXY=http://"+node.Mirror(), "HTTPS_PROXY=http://"+node.Mirror())
	d.Config = t.TempDir()

	_, err := d.Run("pull", open.Name+"/team/app:latest")
	harness.Must(t, err)
	if got := node.Status(t).BytesIn.Origin; got < img.Size {
		t.Errorf("the mesh took %d bytes from the registry, the image has %d", got, img.Size)
	}
	_, err = d.Run("image", "rm", open.Name+"/team/app:latest")
	harness.Must(t, err)
	before := node.Status(t).BytesIn
	_, err = d.Run("pull", open.Name+"/team/app:latest")
	harness.Must(t, err)
	if delta := node.Status(t).BytesIn.Minus(before); delta.Origin != 0 {
		t.Errorf("the second pull took %+v", delta)
	}

	own := private.Name + "/team/pushed:latest"
	_, err = d.Run("tag", open.Name+"/team/app:latest", own)
	harness.Must(t, err)
	if _, err := d.Run("push", own); err == nil {
		t.Error("a push without login passed")
	}
	if _, err := d.Run("login", "-u", harness.User, "-p", "wrong", private.Name); err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("a wrong password: %v", err)
	}
	_, err = d.Run("login", "-u", harness.User, "-p", harness.Password, private.Name)
	harness.Must(t, err)
	_, err = d.Run("push", own)
	harness.Must(t, err)
	harness.Must(t, checkTag(t, private, "team/pushed:latest"))
	_, err = d.Run("image", "rm", own)
	harness.Must(t, err)
	_, err = d.Run("pull", own)
	harness.Must(t, err)
	_, err = d.Run("logout", private.Name)
	harness.Must(t, err)
	_, err = d.Run("image", "rm", own, open.Name+"/team/app:latest")
	harness.Must(t, err)
	if _, err := d.Run("pull", own); err == nil {
		t.Error("the private image was pulled without login")
	}
	if log := node.Output(); strings.Contains(log, harness.Password) || strings.Contains(log, "Basic ") {
		t.Error("the node's log holds credentials")
	}
}

// pushTLS pushes an image with random layers to a registry without login.
func pushTLS(t testing.TB, r *harness.TLSRegistry, repo string, layers ...int64) *harness.Image {
	t.Helper()
	img, i := harness.NewImage(t, repo, 7, layers...)
	ref, err := name.NewTag(r.Addr + "/" + repo + ":latest")
	harness.Must(t, err)
	harness.Must(t, remote.Write(ref, img, remote.WithTransport(r.Client(t).Transport), remote.WithJobs(2)))
	return i
}

// curl uses the node as its HTTPS proxy. For a registry, curl sees a certificate of the node. For
// any other host, it sees that host's own certificate. If the node refuses a request, it says why.
func TestCurlThroughTheProxy(t *testing.T) {
	t.Parallel()
	harness.NeedPrograms(t, "curl")
	n := harness.NewNetwork(t)
	dir := t.TempDir()
	ip := n.Host(220)
	ca, cert, key := harness.NewCertificate(t, dir, ip, "plain.e2e.invalid")
	server := &http.Server{Addr: ip + ":8443", ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "hello from %s", r.Host)
	})}
	served := make(chan error, 1)
	go func() { served <- server.ListenAndServeTLS(cert, key) }()
	t.Cleanup(func() {
		server.Close()
		<-served
	})
	reg := harness.StartTLSRegistry(t, n, 210, "registry.e2e.invalid:5443", true)
	node := harness.StartProxyNode(t, n, "--registry", reg.Flag(), "--proxy-rule", ip+":8443=direct",
		"--proxy-rule", "/.*\\.bad\\.invalid/=refuse")
	curl := func(args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		out, err := exec.CommandContext(ctx, "curl", append([]string{"-sS", "-x", "http://" + node.Mirror()}, args...)...).CombinedOutput()
		return string(out), err
	}
	nodeCA := filepath.Join(node.Dir, "ca.crt")
	for _, row := range []struct {
		name string
		args []string
		want string
		ok   bool
	}{
		{"tunnel, with the server's certificate", []string{"--cacert", ca, "https://" + ip + ":8443/"}, "hello from " + ip, true},
		{"tunnel, without the node's certificate", []string{"--cacert", nodeCA, "https://" + ip + ":8443/"}, "SSL certificate problem", false},
		{"registry, with the node's certificate", []string{"--cacert", nodeCA, "-u", harness.User + ":" + harness.Password, "https://" + reg.Name + "/v2/"}, "{}", true},
		{"registry, with its own challenge", []string{"--cacert", nodeCA, "-i", "https://" + reg.Name + "/v2/"}, `Basic realm="registry"`, true},
		{"pull, with the registry's challenge", []string{"--cacert", nodeCA, "-i", "https://" + reg.Name + "/v2/a/manifests/latest"}, `Basic realm="registry"`, true},
		{"refused by a rule", []string{"-v", "https://x.bad.invalid/"}, `403 meshd: the rule /.*\.bad\.invalid/=refuse refuses x.bad.invalid:443`, false},
		{"refused port", []string{"-v", "https://x.invalid:22/"}, "403 meshd: port 22 is not open", false},
		{"refused loopback address", []string{"-v", "https://localhost/"}, "is a loopback address", false},
		{"refused admin port", []string{"http://" + node.Admin() + "/v1/status"}, "port 65002 is not open", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			out, err := curl(row.args...)
			if (err == nil) != row.ok || !strings.Contains(out, row.want) {
				t.Errorf("got %v, want %q in\n%s", err, row.want, out)
			}
		})
	}
}

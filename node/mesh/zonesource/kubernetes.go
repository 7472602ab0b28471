package zonesource

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// serviceAccountDir is where Kubernetes puts the token of a pod, and the certificate authority of
// the API server.
const serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// apiTimeout bounds one request to the API server, which may be busy while many nodes start.
const apiTimeout = 5 * time.Second

// kubernetes has what a pod needs to ask the API server about its node.
type kubernetes struct {
	dir  string // with the files token and ca.crt
	addr string // HOST:PORT
	node string // the name of the node that the pod runs on
}

// newKubernetes returns what Kubernetes tells a pod by its environment.
func newKubernetes() kubernetes {
	return kubernetes{
		dir:  serviceAccountDir,
		addr: net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		node: os.Getenv("NODE_NAME"),
	}
}

// zone reads the zone from the labels of the node. Errors do not contain the token.
func (k kubernetes) zone(ctx context.Context) (string, error) {
	if k.node == "" || k.addr == ":" {
		return "", errors.New("NODE_NAME and KUBERNETES_SERVICE_HOST have to be set, as in a pod of the Helm chart")
	}
	token, err := os.ReadFile(filepath.Join(k.dir, "token"))
	if err != nil {
		return "", err
	}
	authority, err := os.ReadFile(filepath.Join(k.dir, "ca.crt"))
	if err != nil {
		return "", err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	defer transport.CloseIdleConnections()
	client := http.Client{
		Transport: transport, Timeout: apiTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	u := url.URL{Scheme: "https", Host: k.addr, Path: "/api/v1/nodes/" + k.node}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Accept", "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1") // without the node's status
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", &u, resp.Status)
	}
	var object struct {
		Metadata struct {
			Labels map[string]string `json:"labels"`
		} `json:"metadata"`
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxObject)).Decode(&object); err != nil {
		return "", fmt.Errorf("%s: %w", &u, err)
	}
	if zone, ok := object.Metadata.Labels[zoneLabel]; ok {
		return zoneName(zone)
	}
	return "", fmt.Errorf("node %s has no label %s", k.node, zoneLabel)
}

// maxObject is the most bytes to read of the node's metadata. Kubernetes allows 256 KiB of
// annotations beside the labels.
const maxObject = 1 << 20

package zonesource

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// zoneLabel is the well-known Kubernetes label with a node's zone.
const zoneLabel = "topology.kubernetes.io/zone"

const (
	metadataURL     = "http://169.254.169.254" // the same in all three clouds
	metadataTimeout = time.Second              // of one request
	metadataTries   = 3
	maxZoneText     = 64 << 10 // bytes of a label file or a metadata response
)

// Check returns an error unless spec is a valid --zone-from: aws, aws-id, gcp, azure, kubernetes or
// file:PATH.
func Check(spec string) error {
	if path, ok := strings.CutPrefix(spec, "file:"); ok && path != "" {
		return nil
	}
	if clouds[spec] != nil || spec == "kubernetes" {
		return nil
	}
	return fmt.Errorf("%q: want aws, aws-id, gcp, azure, kubernetes or file:PATH", spec)
}

// Ask returns the zone name from the source that spec names: a file, the metadata service of a
// cloud, or the API server of Kubernetes.
func Ask(ctx context.Context, spec string) (string, error) {
	if spec == "kubernetes" {
		return newKubernetes().zone(ctx)
	}
	return ask(ctx, spec, newMetadataClient(metadataURL, metadataTimeout))
}

func ask(ctx context.Context, spec string, m *metadataClient) (string, error) {
	if path, ok := strings.CutPrefix(spec, "file:"); ok {
		return readZoneFile(path)
	}
	zoneIn := clouds[spec]
	if zoneIn == nil {
		return "", Check(spec)
	}
	defer m.http.CloseIdleConnections()
	var err error
	for range metadataTries {
		var raw string
		if raw, err = zoneIn(ctx, m); err == nil {
			return zoneName(raw)
		}
	}
	return "", fmt.Errorf("metadata service at %s: %w", m.url, err)
}

func readZoneFile(path string) (string, error) {
	text, err := fileperm.ReadText(path, maxZoneText)
	if err != nil {
		return "", err
	}
	zone, err := zoneInLabels(string(text))
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return zone, nil
}

// zoneName makes a valid zone name from a label or a cloud's answer: the last element of a path,
// in lower case.
func zoneName(raw string) (string, error) {
	name := strings.ToLower(strings.TrimSpace(raw))
	name = name[strings.LastIndexByte(name, '/')+1:]
	if name == topology.Undecided {
		return "", fmt.Errorf("%q is reserved for nodes that do not know their zone yet", name)
	}
	if !gossip.ValidZone(name) {
		return "", fmt.Errorf("%.80q is not a zone name: want 1 to 63 of a-z, 0-9, '.', '-', '_'", raw)
	}
	return name, nil
}

// zoneInLabels finds the value of zoneLabel in a JSON object of labels, or in lines KEY=VALUE or
// KEY: VALUE. VALUE may be quoted, as the Kubernetes downward API writes it. A text of one word is
// itself the zone name.
func zoneInLabels(text string) (string, error) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, "{") {
		var labels map[string]any
		if err := json.Unmarshal([]byte(text), &labels); err != nil {
			return "", fmt.Errorf("not a JSON object: %w", err)
		}
		if zone, ok := labels[zoneLabel].(string); ok {
			return zoneName(zone)
		}
		return "", fmt.Errorf("no label %s", zoneLabel)
	}
	lines := bufio.NewScanner(strings.NewReader(text))
	lines.Buffer(nil, maxZoneText)
	for lines.Scan() {
		value, ok := strings.CutPrefix(strings.TrimSpace(lines.Text()), zoneLabel)
		value = strings.TrimSpace(value)
		if !ok || value == "" || value[0] != '=' && value[0] != ':' {
			continue
		}
		value = strings.TrimSpace(value[1:])
		if unquoted, err := strconv.Unquote(value); err == nil {
			value = unquoted
		}
		return zoneName(value)
	}
	if err := lines.Err(); err != nil {
		return "", err
	}
	if text != "" && !strings.ContainsAny(text, "= \t\r\n") {
		return zoneName(text)
	}
	return "", fmt.Errorf("no label %s", zoneLabel)
}

// clouds has, by the name of the cloud, the functions that ask its metadata service for the zone.
var clouds = map[string]func(context.Context, *metadataClient) (string, error){
	"aws": func(ctx context.Context, m *metadataClient) (string, error) {
		return m.aws(ctx, "/latest/meta-data/placement/availability-zone")
	},
	// The names of zones differ between AWS accounts, their ids do not.
	"aws-id": func(ctx context.Context, m *metadataClient) (string, error) {
		return m.aws(ctx, "/latest/meta-data/placement/availability-zone-id")
	},
	"gcp": func(ctx context.Context, m *metadataClient) (string, error) {
		return m.do(ctx, http.MethodGet, "/computeMetadata/v1/instance/zone", "Metadata-Flavor", "Google")
	},
	"azure": func(ctx context.Context, m *metadataClient) (string, error) { // zones are numbered within a location
		body, err := m.do(ctx, http.MethodGet, "/metadata/instance/compute?api-version=2021-02-01&format=json", "Metadata", "true")
		if err != nil {
			return "", err
		}
		var instance struct{ Location, Zone string }
		if err := json.Unmarshal([]byte(body), &instance); err != nil {
			return "", err
		}
		if instance.Location == "" {
			return "", errors.New("the response has no location")
		}
		if instance.Zone == "" {
			return instance.Location, nil
		}
		return instance.Location + "-" + instance.Zone, nil
	},
}

// metadataClient talks to a cloud's metadata service. It uses no proxy and follows no redirects.
type metadataClient struct {
	url  string
	http *http.Client
}

func newMetadataClient(url string, timeout time.Duration) *metadataClient {
	return &metadataClient{url, &http.Client{
		Transport:     &http.Transport{},
		Timeout:       timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// aws asks version 2 of AWS's metadata service, which wants a token.
func (m *metadataClient) aws(ctx context.Context, path string) (string, error) {
	token, err := m.do(ctx, http.MethodPut, "/latest/api/token", "X-aws-ec2-metadata-token-ttl-seconds", "60")
	if err != nil {
		return "", err
	}
	return m.do(ctx, http.MethodGet, path, "X-aws-ec2-metadata-token", token)
}

// do sends a request with one header and returns the body of a 200 response. Errors contain
// neither the header nor the body, because the AWS token is a secret.
func (m *metadataClient) do(ctx context.Context, method, path, header, value string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, method, m.url+path, nil)
	if err != nil {
		return "", err
	}
	req.Header.Set(header, value)
	resp, err := m.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", path, resp.Status)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxZoneText))
	return strings.TrimSpace(string(body)), err
}

package otlp

import (
	"fmt"
	"net/url"
	"os"
	"strings"

	logging "github.com/ipfs/go-log/v2"
)

var log = logging.Logger("meshd/otlp")

// Node is what the traces say about this node.
type Node struct {
	ID, Host, Version, Zone string
	Seed                    bool
}

// endpoint returns the variable and the URL that name the collector, "" if there are no traces.
func endpoint() (name, value string) {
	exporter := os.Getenv("OTEL_TRACES_EXPORTER")
	if strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") || exporter != "" && exporter != "otlp" {
		return "", ""
	}
	for _, name := range []string{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"} {
		if value := strings.TrimSpace(os.Getenv(name)); value != "" {
			return name, value
		}
	}
	return "", ""
}

// checkSettings returns an error for settings with which no trace would arrive.
func checkSettings(name, value string) error {
	for _, v := range []string{"OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL"} {
		if p := os.Getenv(v); p == "http/protobuf" {
			break
		} else if p != "" {
			return fmt.Errorf("%s is %q: meshd speaks only http/protobuf, usually on port 4318", v, p)
		}
	}
	// The URL is not shown, because it may have a password.
	if u, err := url.Parse(value); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return fmt.Errorf("%s is not a URL like http://HOST:4318", name)
	}
	return nil
}

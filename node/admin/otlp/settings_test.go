package otlp

import (
	"strings"
	"testing"
)

func TestSettings(t *testing.T) {
	const general, traces = "OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"
	for _, row := range []struct {
		name string
		env  map[string]string
		on   bool
		err  string
	}{
		{"nothing", nil, false, ""},
		{"blank", map[string]string{general: " "}, false, ""},
		{"all signals", map[string]string{general: "http://collector:4318"}, true, ""},
		{"traces alone", map[string]string{traces: "https://collector/v1/traces"}, true, ""},
		{"traces go elsewhere", map[string]string{general: "http://collector:4318", "OTEL_TRACES_EXPORTER": "none"}, false, ""},
		{"switched off", map[string]string{general: "http://collector:4318", "OTEL_SDK_DISABLED": "true"}, false, ""},
		{"gRPC", map[string]string{general: "http://collector:4317", "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc"}, true, "http/protobuf"},
		{"gRPC for other signals", map[string]string{
			general: "http://collector:4318", "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc", "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL": "http/protobuf",
		}, true, ""},
		{"no URL", map[string]string{general: "collector:4318"}, true, general},
		{"password", map[string]string{general: "ftp://me:secret@collector"}, true, general},
	} {
		t.Run(row.name, func(t *testing.T) {
			for _, name := range []string{general, traces, "OTEL_TRACES_EXPORTER", "OTEL_SDK_DISABLED", "OTEL_EXPORTER_OTLP_PROTOCOL", "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"} {
				t.Setenv(name, row.env[name])
			}
			name, url := endpoint()
			if on := name != ""; on != row.on {
				t.Fatalf("on: %v", on)
			}
			if !row.on {
				return
			}
			err := checkSettings(name, url)
			if (err != nil) != (row.err != "") || err != nil && (!strings.Contains(err.Error(), row.err) || strings.Contains(err.Error(), "secret")) {
				t.Errorf("error %v, want %q", err, row.err)
			}
		})
	}
}

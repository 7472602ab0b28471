// Package otlp sends the node's traces to an OpenTelemetry collector. The variables of the
// environment that OpenTelemetry defines for all programs configure it. The package never sets
// OpenTelemetry's global provider, since libraries would then send spans of their own, with whatever
// is in them.
package otlp

// Package spec reads scenario files.
//
// Parse decodes the YAML (decode.go) over the default values (defaults.go) and validates the
// result (validate.go). Every error is an *Error that names the line and the field. Expand returns
// one Scenario for each combination of the values that a file sweeps over (sweep.go), and puts
// these values into words for pictures (caption.go).
//
// netsim/scenarios/README.md describes the fields.
package spec

package spec

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/quantity"
)

// SwarmConfig returns swarm.DefaultConfig, changed by what the scenario sets in its fields Mesh
// and Swarm.
func (s *Scenario) SwarmConfig() (swarm.Config, error) {
	cfg := swarm.DefaultConfig().WithSizes(s.Sizes())
	for _, name := range slices.Sorted(maps.Keys(s.Swarm)) {
		if err := overrideField(&cfg, name, s.Swarm[name]); err != nil {
			return cfg, s.FieldError("swarm."+name, "%v", err)
		}
	}
	if cfg.Cell < 1 {
		return cfg, s.FieldError("swarm.cell", "a cell needs at least one host")
	}
	return cfg, nil
}

// constants are the fields of swarm.Config in released versions that are constants today. Scenario
// files that set them still load, but the value has no effect.
var constants = strings.Fields(`
	arbiters claim_retry done done_lease drip_rate fetches handover have_batch hold idle import_idle import_time
	import_trips import_window last_resort lease pass_time penalty_half_life probe quarantine_points
	refusal_memory rejoin_wait reunion slow_rate small stalled window zone_stall`)

// overrideField sets a field of the policy's configuration by its name in snake case. Sizes and
// durations may have a unit.
func overrideField(cfg *swarm.Config, name, value string) error {
	if slices.Contains(constants, name) {
		return nil
	}
	v := reflect.ValueOf(cfg).Elem()
	names := fieldNames(v.Type())
	for i := range names {
		if slices.Contains([]string{"self", "zone", "seed"}, names[i]) {
			names[i] = "-"
		}
	}
	i := slices.Index(names, name)
	if i < 0 || name == "-" {
		return fmt.Errorf("unknown field; known are %s", knownFields(names))
	}
	var err error
	switch to := v.Field(i).Addr().Interface().(type) {
	case *time.Duration:
		*to, err = time.ParseDuration(value)
	case *bool:
		*to, err = strconv.ParseBool(value)
	default: // a number or a size
		var n quantity.Bytes
		err = n.UnmarshalText([]byte(value))
		v.Field(i).SetInt(int64(n))
	}
	return err
}

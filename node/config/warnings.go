package config

import (
	"fmt"
	"reflect"
	"time"

	"github.com/meshd-project/meshd/internal/units"
)

// Below these values a size or rate was probably typed without its unit.
const (
	leastSize = units.Bytes(1 << 20)
	leastRate = units.Rate(1 << 10)
)

// Warnings returns a warning for each setting that is valid but probably not what the operator
// meant, such as a cache of 50 bytes.
func (c *Config) Warnings() []string {
	var out []string
	amounts(reflect.ValueOf(*c), func(flag string, amount reflect.Value) {
		switch n := amount.Interface().(type) {
		case units.Bytes:
			if n > 0 && n < leastSize {
				out = append(out, fmt.Sprintf("--%s is %d bytes: give the unit if more is meant, as in 50GiB", flag, n))
			}
		case units.Rate:
			if warning := RateWarning("--"+flag, n); warning != "" {
				out = append(out, warning)
			}
		}
	})
	return out
}

// amounts calls visit for each size, rate and duration with a flag, in a struct of the configuration
// and those below it.
func amounts(in reflect.Value, visit func(flag string, amount reflect.Value)) {
	for i := range in.NumField() {
		field, flag := in.Field(i), in.Type().Field(i).Tag.Get("name")
		switch field.Interface().(type) {
		case units.Bytes, units.Rate, time.Duration:
			if flag != "" {
				visit(flag, field)
			}
		default:
			if field.Kind() == reflect.Struct {
				amounts(field, visit)
			}
		}
	}
}

// RateWarning returns a warning if a rate limit is so low that its unit is probably missing, and ""
// otherwise. name is what the warning calls the limit.
func RateWarning(name string, r units.Rate) string {
	if r <= 0 || r >= leastRate {
		return ""
	}
	return fmt.Sprintf("%s is %d bytes a second: give the unit if more is meant, as in 10MB/s", name, r)
}

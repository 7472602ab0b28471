package quantity

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/units"
)

// Bytes is a number of bytes. In a scenario: "1.28GB", "64MiB", "4096".
type Bytes int64

// Rate is bytes per second. For some fields 0 means no limit. In a scenario: "250MB/s", "1Gbit/s",
// "100Mbps".
type Rate float64

// Duration is a span of virtual time. In a scenario: "30ms", "1m30s".
type Duration time.Duration

// Share is a part of a whole, from 0 to 1. In a scenario: "5%" or "0.05".
type Share float64

// UnmarshalText reads a size.
func (b *Bytes) UnmarshalText(text []byte) error {
	v, err := units.Size(string(text))
	if err != nil {
		err = fmt.Errorf("%q is %w", text, err)
	}
	if err == nil && v >= 1<<62 {
		err = fmt.Errorf("%q is too large", text)
	}
	*b = Bytes(math.Round(v))
	return err
}

// Limits of the values in a scenario, which keep sums from overflowing. Virtual time ends after
// 292 years.
const (
	maxRate     = 1e15
	maxDuration = 1000 * time.Hour
)

// UnmarshalText reads a rate as the settings of a node do.
func (r *Rate) UnmarshalText(text []byte) error {
	v, err := units.PerSecond(string(text))
	switch {
	case err != nil:
		return fmt.Errorf("%q is not a rate of at least 0, such as 100MB/s or 100Mbit/s", text)
	case v > maxRate:
		return fmt.Errorf("%q is more than a network carries", text)
	}
	*r = Rate(v)
	return nil
}

// UnmarshalText reads a duration.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := time.ParseDuration(string(text))
	switch {
	case err != nil:
	case v < 0:
		err = fmt.Errorf("%q is negative", text)
	case v > maxDuration:
		err = fmt.Errorf("%q is more than %v", text, maxDuration)
	}
	*d = Duration(v)
	return err
}

// UnmarshalText reads a share.
func (s *Share) UnmarshalText(text []byte) error {
	num, percent := strings.CutSuffix(string(text), "%")
	v, err := strconv.ParseFloat(strings.TrimSpace(num), 64)
	if err != nil || math.IsNaN(v) || v < 0 {
		return fmt.Errorf("%q is not a share: write 5%% or 0.05", text)
	}
	if percent {
		v *= 0.01
	}
	if v > 1 {
		return fmt.Errorf("%q is more than the whole", text)
	}
	*s = Share(v)
	return nil
}

// String returns the size in the largest decimal unit that it reaches.
func (b Bytes) String() string {
	for _, u := range []struct {
		suffix string
		n      float64
	}{{"TB", 1e12}, {"GB", 1e9}, {"MB", 1e6}, {"kB", 1e3}} {
		if float64(b) >= u.n {
			return strconv.FormatFloat(float64(b)/u.n, 'g', 4, 64) + " " + u.suffix
		}
	}
	return strconv.FormatInt(int64(b), 10) + " B"
}

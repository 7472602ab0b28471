// Package units reads and writes sizes and rates as people type them: 50GiB, 500MB, 100MB/s,
// 1Gbit/s.
package units

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// Bytes is a size. Its text is a number with an optional unit: B, K/Ki/KB/KiB, M, G, T. KB, MB, GB
// and TB are powers of 1000, all other units powers of 1024.
type Bytes int64

// Rate is a number of bytes a second; 0 means no limit. Its text is a size like that of Bytes, or
// a number of bits such as 100Mbit, with an optional "/s". 100Mbps is 100Mbit/s, 100MBps is 100MB/s.
type Rate int64

type unit struct {
	suffix string
	n      float64
}

// byteUnits lists each suffix before the shorter ones that it ends with: KiB before B.
var byteUnits = []unit{
	{"KiB", 1 << 10},
	{"MiB", 1 << 20},
	{"GiB", 1 << 30},
	{"TiB", 1 << 40},
	{"Ki", 1 << 10},
	{"Mi", 1 << 20},
	{"Gi", 1 << 30},
	{"Ti", 1 << 40},
	{"KB", 1e3},
	{"MB", 1e6},
	{"GB", 1e9},
	{"TB", 1e12},
	{"K", 1 << 10},
	{"M", 1 << 20},
	{"G", 1 << 30},
	{"T", 1 << 40},
	{"B", 1},
	{"", 1},
}

var bitUnits = []unit{{"Tbit", 1e12 / 8}, {"Gbit", 1e9 / 8}, {"Mbit", 1e6 / 8}, {"kbit", 1e3 / 8}, {"bit", 1.0 / 8}}

// errNumber means that a text is not a finite number of at least 0 with a known unit.
var errNumber = errors.New("not a number of at least 0 with a known unit")

// Size parses a size into bytes. A simulation may use fractions of a byte; ParseBytes is for whole
// bytes.
func Size(s string) (float64, error) { return parse(s, byteUnits) }

// PerSecond parses the text of a Rate into bytes a second. A simulation may use fractions of a byte.
func PerSecond(s string) (float64, error) {
	amount := rateAmount(s)
	if v, err := parse(amount, bitUnits); err == nil {
		return v, nil
	}
	return parse(amount, byteUnits)
}

// rateAmount returns the text of a rate without its "/s" or "ps", and with bits spelled out. Mb with
// this very spelling means megabits, like Mbit; MB and mb are megabytes.
func rateAmount(s string) string {
	s = strings.TrimSuffix(strings.TrimSpace(s), "/s")
	if number, ok := strings.CutSuffix(s, "bps"); ok {
		return number + "bit"
	}
	if number, ok := strings.CutSuffix(s, "Bps"); ok {
		return number + "B"
	}
	if n := len(s); n > 2 && s[n-1] == 'b' && strings.IndexByte("KMGT", s[n-2]) >= 0 {
		return s + "it"
	}
	return s
}

// RateWarning returns a sentence about a rate that is read as bytes although its author may have
// meant bits, such as 100mb/s or 100. For all other texts it returns "".
func RateWarning(s string) string {
	if v, err := PerSecond(s); err != nil || v == 0 {
		return ""
	}
	amount := strings.TrimSpace(rateAmount(s))
	number := strings.TrimRightFunc(amount, unicode.IsLetter)
	prefix, lowerB := strings.CutSuffix(amount[len(number):], "b")
	if !lowerB && number != amount {
		return ""
	}
	number = strings.TrimSpace(number)
	decimal, binary := strings.CutSuffix(strings.ToUpper(prefix), "I")
	bytes := decimal + "B/s"
	if binary {
		bytes = decimal + "iB/s"
	}
	return fmt.Sprintf("%q is read as bytes, not bits: write %s%s for bytes, or %s%sbit/s for bits", s, number, bytes, number, decimal)
}

// parse parses a number that is followed by one of the units in table, in upper or lower case. If
// s ends with several of the units, as 1KiB does with KiB and B, the first in the table counts.
func parse(s string, table []unit) (float64, error) {
	s = strings.TrimSpace(s)
	for _, u := range table {
		if len(s) < len(u.suffix) || !strings.EqualFold(s[len(s)-len(u.suffix):], u.suffix) {
			continue
		}
		v, err := strconv.ParseFloat(strings.TrimSpace(s[:len(s)-len(u.suffix)]), 64)
		if err != nil || v < 0 || math.IsNaN(v) || math.IsInf(v*u.n, 0) {
			break
		}
		return v * u.n, nil
	}
	return 0, errNumber
}

// ParseBytes parses a size such as 50GiB, 1.5G, 500MB or 4096.
func ParseBytes(s string) (Bytes, error) {
	v, err := Size(s)
	if err != nil || v >= math.MaxInt64 {
		return 0, fmt.Errorf("%q is not a size such as 50GiB, 500MB or 4096", s)
	}
	return Bytes(v), nil
}

// String returns the exact size in the unit that gives the smallest number: 50GiB, 12.5MB, 4KiB for
// 4096, 1001 for 1001.
func (b Bytes) String() string {
	least, suffix := float64(b), ""
	for _, u := range byteUnits {
		// Eighths are exact in a float64, and make bits a whole number.
		n := int64(u.n)
		if v := float64(b) / u.n; strings.HasSuffix(u.suffix, "B") && n > 1 && int64(b)%(n/8) == 0 && v >= 1 && v < least {
			least, suffix = v, u.suffix
		}
	}
	return strconv.FormatFloat(least, 'f', -1, 64) + suffix
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bytes) UnmarshalText(text []byte) (err error) {
	*b, err = ParseBytes(string(text))
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (b Bytes) MarshalText() ([]byte, error) { return []byte(b.String()), nil }

// String returns the text of the bytes with "/s", and "0" for no limit.
func (r Rate) String() string {
	if r == 0 {
		return "0"
	}
	return Bytes(r).String() + "/s"
}

// Both returns the rate in bytes and in bits, because people type and expect either: 100MB/s (800
// Mbit/s). The number of bits is rounded.
func (r Rate) Both() string {
	if r == 0 {
		return "no limit"
	}
	for _, u := range bitUnits {
		if v := float64(r) / u.n; v >= 1 {
			return fmt.Sprintf("%s (%s %s/s)", r, strconv.FormatFloat(v, 'g', 3, 64), u.suffix)
		}
	}
	return r.String()
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Rate) UnmarshalText(text []byte) error {
	v, err := PerSecond(string(text))
	if err != nil || v >= math.MaxInt64 {
		return fmt.Errorf("%q is not a rate such as 100MB/s or 100Mbit/s", text)
	}
	if v > 0 && v < 1 { // it would become 0, which means no limit
		return fmt.Errorf("%q is less than one byte a second; add a unit such as MB/s", text)
	}
	*r = Rate(v)
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (r Rate) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// Rounded returns a size for people to read, such as 1.5 MiB.
func Rounded(n int64) string {
	switch {
	case n >= 1<<30:
		return fmt.Sprintf("%.2f GiB", float64(n)/(1<<30))
	case n >= 1<<20:
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	case n >= 1<<10:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%d B", n)
}

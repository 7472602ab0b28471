package units

import (
	"strings"
	"testing"
)

func TestBytes(t *testing.T) {
	for _, row := range []struct {
		text string
		want Bytes // -1 = refused
		back string
	}{
		{"0", 0, "0"},
		{"4096", 4096, "4KiB"},
		{"50GiB", 50 << 30, "50GiB"},
		{"1.5G", 3 << 29, "1.5GiB"},
		{" 10 MB ", 10_000_000, "10MB"},
		{"7kb", 7000, "7KB"},
		{"3B", 3, "3"},
		{"1001", 1001, "1001"},
		{"1024000", 1024000, "1000KiB"},
		{"9007199254740993", 1 << 53, "8192TiB"},
		{"2TiB", 2 << 40, "2TiB"},
		{"50Gi", 50 << 30, "50GiB"},
		{"", -1, ""},
		{"GiB", -1, ""},
		{"-1", -1, ""},
		{"NaN", -1, ""},
		{"1e30", -1, ""},
		{"9000000TiB", -1, ""},
		{"5 apples", -1, ""},
	} {
		got, err := ParseBytes(row.text)
		if (err != nil) != (row.want < 0) || err == nil && got != row.want {
			t.Errorf("%q: %d, %v, want %d", row.text, got, err, row.want)
		}
		if err == nil && got.String() != row.back {
			t.Errorf("%q: prints as %s, want %s", row.text, got, row.back)
		}
	}
}

func TestRate(t *testing.T) {
	for text, want := range map[string]Rate{"0": 0, "100MB/s": 100_000_000, "20MiB": 20 << 20, "100Mb/s": 12_500_000, "100Mbit/s": 12_500_000, "100mb/s": 100_000_000, "8Kb": 1000, "10Mbps": 1_250_000, "1 gbps": 125_000_000, "10MBps": 10_000_000} {
		var r Rate
		if err := r.UnmarshalText([]byte(text)); err != nil || r != want {
			t.Errorf("%q: %d, %v", text, r, err)
		}
		back, err := r.MarshalText()
		var again Rate
		if err != nil || again.UnmarshalText(back) != nil || again != r {
			t.Errorf("%q does not survive as %q", text, back)
		}
	}
	var r Rate
	if err := r.UnmarshalText([]byte("fast/s")); err == nil {
		t.Error("accepted nonsense")
	}
}

func TestRateInBytesAndBits(t *testing.T) {
	for text, want := range map[string]string{
		"0": "no limit", "100MB/s": "100MB/s (800 Mbit/s)", "100Mb/s": "12.5MB/s (100 Mbit/s)", "1Gbit": "125MB/s (1 Gbit/s)",
		"20MiB": "20MiB/s (168 Mbit/s)", "10": "10/s (80 bit/s)",
	} {
		var r Rate
		if err := r.UnmarshalText([]byte(text)); err != nil || r.Both() != want {
			t.Errorf("%s: got %s, %v, want %s", text, r.Both(), err, want)
		}
	}
}

func FuzzParseBytes(f *testing.F) {
	for _, s := range []string{"50GiB", "1.5G", "500 mb", "4096", "-1", "nan", "inf", "0x1p4", "9223372036854775807", "8EiB", "1e18", ".B", "1_0"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		b, err := ParseBytes(s)
		if err != nil {
			return
		}
		if b < 0 {
			t.Fatalf("%q is %d", s, int64(b))
		}
		// Above 2^53 a float is not exact to the byte.
		if again, err := ParseBytes(b.String()); err != nil || again != b && b < 1<<53 {
			t.Fatalf("%q is %v, and that %v, %v", s, b, again, err)
		}
		if r := Rate(0); !strings.HasSuffix(strings.TrimSpace(s), "b") && r.UnmarshalText([]byte(s)) == nil && r != Rate(b) {
			t.Fatalf("%q is %v and the rate %v", s, b, r)
		}
	})
}

func TestRateWarning(t *testing.T) {
	for text, want := range map[string]string{
		"100mb/s":  "write 100MB/s for bytes, or 100Mbit/s for bits",
		"1.5 gb":   "write 1.5GB/s for bytes, or 1.5Gbit/s for bits",
		"64kb/s":   "write 64KB/s for bytes, or 64Kbit/s for bits",
		"100Mib/s": "write 100MiB/s for bytes, or 100Mbit/s for bits",
		"100Mb /s": "write 100MB/s for bytes, or 100Mbit/s for bits",
		"1e6":      "write 1e6B/s for bytes, or 1e6bit/s for bits",
		"100Mb/s":  "",
		"100mbps":  "",
		"100MB/s":  "",
		"100M":     "",
		"0":        "",
		"a lamb":   "",
	} {
		if _, got, _ := strings.Cut(RateWarning(text), ": "); got != want {
			t.Errorf("%q: advice %q, want %q", text, got, want)
		}
	}
}

func TestTinyRateIsNotTakenForNoLimit(t *testing.T) {
	var r Rate
	if err := r.UnmarshalText([]byte("0.5")); err == nil {
		t.Errorf("got a rate of %d", r)
	}
}

package history

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/outcome"
)

func TestSizeCountsEachFileOnce(t *testing.T) {
	p := newPulls()
	for _, row := range []struct {
		name, image, file string
		got, largest      int64
	}{
		{"a file", "r/a", "1", 100, 100},
		{"the same again", "r/a", "1", 100, 100},
		{"a range of another", "r/a", "2", 10, 110},
		{"its rest", "r/a", "2", 90, 200},
		{"another image", "r/b", "3", 100, 200},
	} {
		p.get(func(o *outcome.Outcome, d *exchange.Delivery) {
			o.Content, o.Size = true, 100
			o.Name(row.image, "", row.file)
			d.Add(exchange.Supplier{Source: "disk"}, row.got, 0)
		})
		if got := p.Largest(time.Time{}); got != row.largest {
			t.Errorf("%s: %d, want %d", row.name, got, row.largest)
		}
	}
	restarted := newPulls()
	restarted.Restore(p.Text())
	if got := restarted.Largest(time.Time{}); got != 200 {
		t.Errorf("after a restart: %d", got)
	}
}

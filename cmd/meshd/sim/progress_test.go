package sim

import (
	"os"
	"testing"
	"time"

	"github.com/meshd-project/meshd/netsim/report"
)

func TestNoProgressBarWithoutTerminal(t *testing.T) {
	file, err := os.Create(t.TempDir() + "/err")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	p := newProgress(file)
	p.begin("x")
	p.began = time.Time{}
	p.show(report.Progress{})
	p.end()
	if info, err := file.Stat(); err != nil || info.Size() > 0 {
		t.Errorf("wrote %d bytes, error %v", info.Size(), err)
	}
}

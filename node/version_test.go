package node

import (
	"encoding/json"
	"runtime"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/admin/api"
)

func TestStatusAndMetricsHaveTheVersion(t *testing.T) {
	c := testConfig(t, "")
	c.Version = "v1.2.3-4-gabc"
	n := launch(t, c, nil)
	var st api.Status
	code, body := get(t, n.adminURL("/v1/status"))
	if err := json.Unmarshal(body, &st); code != 200 || err != nil || st.Version != c.Version {
		t.Errorf("status %d, %v: %s", code, err, body)
	}
	code, body = get(t, n.adminURL("/metrics"))
	if want := `meshd_build_info{goversion="` + runtime.Version() + `",version="v1.2.3-4-gabc"} 1` + "\n"; code != 200 || !strings.Contains(string(body), want) {
		t.Errorf("metrics lack %q", want)
	}
}

package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/node/mesh/zonelimit"
)

func TestPutLimits(t *testing.T) {
	for _, row := range []struct {
		name, body string
		wantErr    string // in the error; "" = none
		want       Limits
	}{
		{"all", `{"download":"1MB/s","upload":"2MB","origin":"3000000"}`, "", Limits{1e6, 2e6, 3e6, 40e6}},
		{"one", `{"upload":"4KiB/s"}`, "", Limits{10e6, 4096, 30e6, 40e6}},
		{"no limit", `{"download":"0"}`, "", Limits{0, 20e6, 30e6, 40e6}},
		{"no change", `{}`, "", Limits{10e6, 20e6, 30e6, 40e6}},
		{"not a rate", `{"download":"fast"}`, "is not a rate", Limits{10e6, 20e6, 30e6, 40e6}},
		{"a number", `{"download":5}`, "body", Limits{10e6, 20e6, 30e6, 40e6}},
		{"negative", `{"download":"-5"}`, "is not a rate", Limits{10e6, 20e6, 30e6, 40e6}},
		{"unknown key", `{"down":"5"}`, "unknown field", Limits{10e6, 20e6, 30e6, 40e6}},
		{"without a unit", `{"upload":"10"}`, "", Limits{10e6, 10, 30e6, 40e6}},
		{"valid and invalid", `{"upload":"5","download":"x"}`, "is not a rate", Limits{10e6, 20e6, 30e6, 40e6}},
		{"zone", `{"zone":"5MB/s"}`, "", Limits{10e6, 20e6, 30e6, 5e6}},
		{"zone without a unit", `{"upload":"5MB/s","zone":"10"}`, "too low", Limits{10e6, 20e6, 30e6, 40e6}},
		{"zone set and reset", `{"zone":"5MB/s","reset_zone":true}`, "both", Limits{10e6, 20e6, 30e6, 40e6}},
	} {
		t.Run(row.name, func(t *testing.T) {
			a := &API{Limits: pace.NewLimits(10e6, 20e6, 30e6, 0)}
			a.ZoneLimit = zonelimit.Open(zonelimit.Config{Setting: 40e6, File: filepath.Join(t.TempDir(), "limit"), Budget: a.Limits.Zone})
			r := httptest.NewRequest(http.MethodPut, "/v1/limits", strings.NewReader(row.body))
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			err := a.putLimits(w, r)
			switch {
			case row.wantErr == "":
				var answer LimitsAnswer
				if err != nil || json.Unmarshal(w.Body.Bytes(), &answer) != nil || answer.Limits != row.want ||
					(answer.Warning != "") != (row.want.Upload == 10) {
					t.Errorf("response %s, %v", w.Body, err)
				}
			case err == nil || !strings.Contains(err.Error(), row.wantErr):
				t.Errorf("error %v, want %q", err, row.wantErr)
			}
			if got := a.limits(); got != row.want {
				t.Errorf("limits are %+v, want %+v", got, row.want)
			}
		})
	}
}

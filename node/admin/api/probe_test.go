package api

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/config"
)

func TestProbeSendsALoginOnlyToItsRegistry(t *testing.T) {
	var sent string
	registry := origintest.New()
	registry.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		sent = cmp.Or(r.Header.Get("Authorization"), sent)
		w.Header().Set("Www-Authenticate", `Basic realm="team"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
	client, err := origin.New(origin.Config{Transport: registry})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	m := mirror.New(mirror.Config{}, mirror.Registries{Client: client})
	defer m.Close()
	a := &API{Mirror: m, Node: &doctor.Node{
		Config: &config.Config{}, Origin: client, HasProxy: func() bool { return false }, Proxied: func(string) bool { return false },
	}}
	basic := func(login string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(login)) }
	for host, want := range map[string]string{"h.example:5000": basic("me:secret"), "quay.io": ""} {
		sent = ""
		body, _ := json.Marshal(doctor.Probe{Registry: host, Authorization: basic("me@h.example.port-5000:secret"), AtNode: true})
		r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		if err := a.postRegistryProbe(w, r); err != nil {
			t.Fatal(err)
		}
		var result doctor.ProbeResult
		if err := json.Unmarshal(w.Body.Bytes(), &result); err != nil {
			t.Fatal(err)
		}
		if sent != want || result.LoginWithheld != (want == "") {
			t.Errorf("%s got %q, result %+v", host, sent, result)
		}
	}
}

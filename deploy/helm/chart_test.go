// Package helm tests the Helm chart. It is a module of its own, so that meshd does not depend on
// Helm and Kubernetes.
package helm

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"
)

var update = flag.Bool("update", false, "write the plain manifests anew")

// manifests is the file with the plain manifests, for those who do not use Helm.
const manifests = "../kubernetes.yaml"

// render returns the manifests of the chart for a file of values, joined in the order of their
// names. The chart has no defaults for the values in without.
func render(t *testing.T, values, kubernetes string, without ...string) []byte {
	t.Helper()
	out, err := tryRender(t, values, kubernetes, without...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// tryRender is like render, but returns the error with which the chart refuses the values.
func tryRender(t *testing.T, values, kubernetes string, without ...string) ([]byte, error) {
	t.Helper()
	chart, err := loader.Load("meshd")
	if err != nil {
		t.Fatal(err)
	}
	maps.DeleteFunc(chart.Values, func(name string, _ any) bool { return slices.Contains(without, name) })
	capabilities := common.DefaultCapabilities.Copy()
	version, err := common.ParseKubeVersion(kubernetes)
	if err != nil {
		t.Fatal(err)
	}
	capabilities.KubeVersion = *version
	options := common.ReleaseOptions{Name: "meshd", Namespace: "meshd", IsInstall: true, Revision: 1}
	all, err := util.ToRenderValues(chart, readValues(t, values), options, capabilities)
	if err != nil {
		t.Fatal(err)
	}
	files, err := engine.Render(chart, all)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if text := strings.TrimSpace(files[name]); strings.HasSuffix(name, ".yaml") && text != "" {
			out.WriteString("---\n" + strings.TrimPrefix(text, "---\n") + "\n")
		}
	}
	return out.Bytes(), nil
}

func readValues(t *testing.T, file string) map[string]any {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	values, err := loader.LoadValues(bytes.NewReader(data))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return values
}

// objects decodes manifests. It fails for fields that the Kubernetes API does not have. Objects of
// other APIs, such as Prometheus's, are left out.
func objects(t *testing.T, data []byte) []runtime.Object {
	t.Helper()
	strict := json.NewSerializerWithOptions(json.DefaultMetaFactory, scheme.Scheme, scheme.Scheme, json.SerializerOptions{Yaml: true, Strict: true})
	var out []runtime.Object
	for docs := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(data))); ; {
		doc, err := docs.Read()
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			t.Fatal(err)
		}
		object, _, err := strict.Decode(doc, nil, nil)
		switch {
		case runtime.IsNotRegisteredError(err) && bytes.Contains(doc, []byte("monitoring.coreos.com")):
		case err != nil:
			t.Errorf("%v\n%s", err, doc)
		default:
			out = append(out, object)
		}
	}
}

// podsOf returns the templates of the pods that an object makes.
func podsOf(o runtime.Object) []corev1.PodTemplateSpec {
	switch o := o.(type) {
	case *appsv1.DaemonSet:
		return []corev1.PodTemplateSpec{o.Spec.Template}
	case *appsv1.StatefulSet:
		return []corev1.PodTemplateSpec{o.Spec.Template}
	}
	return nil
}

// meshdIn returns the container that runs meshd.
func meshdIn(t *testing.T, pod corev1.PodSpec) corev1.Container {
	t.Helper()
	i := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == "meshd" })
	if i < 0 {
		t.Fatalf("no container meshd in %+v", pod)
	}
	return pod.Containers[i]
}

// Every example of values gives manifests that the Kubernetes API accepts, without rights that
// meshd does not need.
func TestChart(t *testing.T) {
	examples, err := filepath.Glob("examples/*.yaml")
	if err != nil || len(examples) == 0 {
		t.Fatal("no examples", err)
	}
	for _, values := range examples {
		for _, kubernetes := range []string{"v1.25.0", "v1.35.0"} {
			t.Run(filepath.Base(values)+" "+kubernetes, func(t *testing.T) {
				all := objects(t, render(t, values, kubernetes))
				pods := 0
				for _, o := range all {
					for _, pod := range podsOf(o) {
						pods++
						checkRights(t, pod.Spec)
						checkVolumes(t, pod.Spec)
					}
				}
				if pods == 0 {
					t.Error("no pods")
				}
				for _, m := range lint.RunAll("meshd", readValues(t, values), "meshd").Messages {
					if m.Err != nil && !strings.Contains(m.Err.Error(), "icon is recommended") {
						t.Error(m)
					}
				}
			})
		}
	}
}

// Pods on nodes stay off virtual nodes and those of the other DaemonSet. They may take long to start, and
// have the SELinux type that their node wants.
func TestPodsOnNodes(t *testing.T) {
	for values, seLinux := range map[string]string{"defaults": "", "company": "spc_t"} {
		sets := 0
		for _, o := range objects(t, render(t, "examples/"+values+".yaml", "v1.35.0")) {
			set, ok := o.(*appsv1.DaemonSet)
			if !ok {
				continue
			}
			sets++
			pod := set.Spec.Template.Spec
			var barred []string
			for _, e := range pod.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchExpressions {
				barred = append(barred, e.Key)
			}
			want := []string{"eks.amazonaws.com/compute-type", "type"}
			if pod.NodeSelector["meshd.io/seed"] == "" {
				want = append(want, "meshd.io/seed")
			}
			if !slices.Equal(barred, want) {
				t.Errorf("%s: kept off nodes with %v, want %v", set.Name, barred, want)
			}
			if p := meshdIn(t, pod).StartupProbe; p == nil || p.PeriodSeconds*p.FailureThreshold < 300 {
				t.Errorf("%s: startup probe %+v", set.Name, p)
			}
			if s := pod.SecurityContext; seLinux != "" && (s == nil || s.SELinuxOptions.Type != seLinux) {
				t.Errorf("%s: security context %+v", set.Name, s)
			}
		}
		if sets != 2 {
			t.Errorf("%d DaemonSets", sets)
		}
	}
}

// `helm upgrade --reuse-values` takes the defaults of the installed chart. That of commit c41e586 had fewer.
func TestUpgradeReusesValues(t *testing.T) {
	missing := []string{"affinity", "models", "preheat", "seLinuxType"}
	if all := objects(t, render(t, "examples/defaults.yaml", "v1.35.0", missing...)); len(all) == 0 {
		t.Error("no objects")
	}
}

func checkRights(t *testing.T, pod corev1.PodSpec) {
	t.Helper()
	for _, c := range pod.Containers {
		s := c.SecurityContext
		var needed []corev1.Capability
		if pod.HostNetwork && c.Name == "meshd" {
			needed = append(needed, "NET_BIND_SERVICE")
		}
		if s == nil || s.Privileged != nil || s.ReadOnlyRootFilesystem == nil || !*s.ReadOnlyRootFilesystem ||
			s.AllowPrivilegeEscalation == nil || *s.AllowPrivilegeEscalation || !slices.Equal(s.Capabilities.Add, needed) || !slices.Contains(s.Capabilities.Drop, "ALL") {
			t.Errorf("container %s has the wrong rights: %+v", c.Name, s)
		}
	}
}

// checkVolumes checks that every mount has its volume and the other way round.
func checkVolumes(t *testing.T, pod corev1.PodSpec) {
	t.Helper()
	mounts := map[string]bool{}
	for _, c := range pod.Containers {
		for _, m := range c.VolumeMounts {
			mounts[m.Name] = true
		}
	}
	for _, v := range pod.Volumes {
		if !mounts[v.Name] {
			t.Errorf("volume %s is not mounted", v.Name)
		}
		delete(mounts, v.Name)
	}
	delete(mounts, "blobs") // of a volume claim
	if len(mounts) > 0 {
		t.Errorf("no volumes for %v", slices.Collect(maps.Keys(mounts)))
	}
}

func TestNotesSayHowToListRegistries(t *testing.T) {
	notes, err := os.ReadFile("meshd/templates/NOTES.txt")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(notes), "registries:\n    - host: ") {
		t.Errorf("the notes do not show the value registries:\n%s", notes)
	}
}

// The key of a mesh has 256 random bits in the format that `meshd key new` prints.
func TestMeshKey(t *testing.T) {
	form := regexp.MustCompile(`^/key/swarm/psk/1.0.0/\n/base16/\n[0-9a-f]{64}\n$`)
	seen := map[string]bool{}
	for range 2 {
		for _, o := range objects(t, render(t, "examples/defaults.yaml", "v1.35.0")) {
			if s, ok := o.(*corev1.Secret); ok {
				key := string(s.Data["mesh.key"])
				if !form.MatchString(key) || seen[key] {
					t.Errorf("mesh key %q", key)
				}
				seen[key] = true
			}
		}
	}
	if len(seen) != 2 {
		t.Errorf("%d keys in two installs", len(seen))
	}
}

// The plain manifests are what the chart gives for examples/plain.yaml, but name no image. The API
// server refuses them so, and pods that already run stay as they are.
func TestPlainManifests(t *testing.T) {
	const header = "# Made from deploy/helm by `make generate`. Fill in each empty image: docs/kubernetes.md#without-helm.\n"
	want := slices.Concat([]byte(header), render(t, "examples/plain.yaml", "v1.35.0"))
	want = bytes.ReplaceAll(want, []byte("image: registry.example/infra/meshd:latest"), []byte(`image: ""`))
	if *update {
		if err := os.WriteFile(manifests, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(manifests); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is not what the chart gives: run make generate (%v)", manifests, err)
	}
}

// The example for models is a valid object, and gives vLLM a valid URL with the port that the chart
// opens.
func TestVLLMExample(t *testing.T) {
	data, err := os.ReadFile("../vllm.yaml")
	if err != nil {
		t.Fatal(err)
	}
	c, bin := objects(t, data)[0].(*appsv1.Deployment).Spec.Template.Spec.Containers[0], t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "vllm"), []byte("#!/bin/sh\necho $HF_ENDPOINT $*"), 0o755); err != nil {
		t.Fatal(err)
	}
	for ip, url := range map[string]string{"10.0.0.1": "http://10.0.0.1:65007", "fd00::1": "http://[fd00::1]:65007"} {
		cmd := exec.Command(c.Command[0], slices.Concat(c.Command[1:], c.Args)...)
		cmd.Env = []string{"PATH=" + bin}
		for _, e := range c.Env {
			if e.ValueFrom != nil {
				e.Value = ip
			}
			cmd.Env = append(cmd.Env, e.Name+"="+strings.ReplaceAll(e.Value, "$(NODE)", ip))
		}
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != url+" serve "+c.Args[0]+"\n" {
			t.Errorf("on node %s: %q, %v", ip, out, err)
		}
	}
	if all := render(t, "examples/cloud.yaml", "v1.35.0"); !bytes.Contains(all, []byte("models-addr: :65007")) {
		t.Error("models.enabled does not open the port")
	}
}

//go:build kubernetes

package kubernetes

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// object has the fields of the chart's objects that the tests read.
type object struct {
	Kind     string
	Metadata struct {
		Name        string
		Annotations map[string]string
	}
	Data map[string]string
	Spec struct {
		Replicas  int
		ClusterIP string
		Selector  map[string]any
		Ports     []struct {
			Port       int
			TargetPort string
		}
		Template struct {
			Spec struct{ Containers []podContainer }
		}
	}
}

type podContainer struct {
	Args  []string
	Env   []struct{ Name, Value string }
	Ports []struct {
		Name          string
		ContainerPort int
	}
}

// manifests are the objects of a release.
type manifests []object

// renderManifests renders the release cairn with values in the syntax of --set.
func renderManifests(t *testing.T, values ...string) (m manifests) {
	t.Helper()
	yaml, err := render("--namespace", podNamespace, "--set", strings.Join(values, ","))
	must(t, err)
	text, err := try(yaml, "kubectl", "label", "--local", "--filename", "-", "--output", "json", "converted=true")
	must(t, err)
	for d := json.NewDecoder(strings.NewReader(text)); d.More(); {
		var o object
		must(t, d.Decode(&o))
		m = append(m, o)
	}
	return m
}

func (m manifests) ofKind(kind string) manifests {
	return slices.DeleteFunc(slices.Clone(m), func(o object) bool { return o.Kind != kind })
}

// container returns the container of the StatefulSet or of the Job.
func (m manifests) container(kind string) podContainer {
	return m.ofKind(kind)[0].Spec.Template.Spec.Containers[0]
}

func (m manifests) containerPort(t *testing.T, name string) int {
	t.Helper()
	for _, p := range m.container("StatefulSet").Ports {
		if p.Name == name {
			return p.ContainerPort
		}
	}
	t.Fatalf("the pods have no port %s", name)
	return 0
}

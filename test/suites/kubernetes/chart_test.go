//go:build kubernetes

package kubernetes

import (
	"encoding/base64"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cairn/platform/identity"
)

func render(args ...string) (string, error) {
	return try("", append([]string{"helm", "template", "cairn", chart}, args...)...)
}

// field returns the value of the first line of YAML with the given key, which must be a quoted string.
func field(t *testing.T, yaml, key string) string {
	t.Helper()
	match := regexp.MustCompile(`(?m)^ *` + regexp.QuoteMeta(key) + `: (".*")$`).FindStringSubmatch(yaml)
	if match == nil {
		t.Fatalf("no %s in\n%s", key, yaml)
	}
	value, err := strconv.Unquote(match[1])
	must(t, err)
	return value
}

func TestChartGeneratesJoinSecrets(t *testing.T) {
	seen := map[string]bool{}
	for range 20 {
		out, err := render("--show-only", "templates/secret.yaml")
		must(t, err)
		text, err := base64.StdEncoding.DecodeString(field(t, out, "join-secret"))
		must(t, err)
		secret, err := identity.ParseSecret(string(text))
		if err != nil || secret.Text() != string(text) || seen[string(text)] {
			t.Fatalf("join secret %s is invalid or repeated: %v", text, err)
		}
		seen[string(text)] = true
	}
}

func TestChartDefaults(t *testing.T) {
	run(t, "helm", "lint", "--strict", chart)
	out, err := render()
	must(t, err)
	for _, want := range []string{"kind: NetworkPolicy", "kind: PodDisruptionBudget", "requiredDuringSchedulingIgnoredDuringExecution", "- setup"} {
		if !strings.Contains(out, want) {
			t.Errorf("the default installation lacks %s", want)
		}
	}
	tag := strings.TrimPrefix(field(t, out, "image"), "cairn:")
	if !strings.Contains(run(t, cairn, "version"), strings.ReplaceAll(tag, "_", "+")) || readLayout(t, filepath.Join(packages, "image"))[tag].Digest == "" {
		t.Errorf("the tag %s is not the version of the binary, or not in the image layout", tag)
	}

	// Scaling must not restart the pods.
	template := func(replicas string) string {
		out, err := render("--show-only", "templates/statefulset.yaml", "--set", "external.enabled=true,external.host=lan,replicas="+replicas)
		must(t, err)
		return strings.TrimSpace(out[strings.Index(out, "  template:"):])
	}
	if three := template("3"); template("7") != three || template("1") != three || template("0") != three {
		t.Error("the pod template depends on replicas")
	}
}

func TestChartOpensOptionalPorts(t *testing.T) {
	off, err := render()
	must(t, err)
	on, err := render("--set", "mqtt.enabled=true,mqtt.external=NodePort,schemaRegistry.enabled=true")
	must(t, err)
	for _, text := range []string{"CAIRN_MQTT_LISTEN", "CAIRN_SCHEMA_REGISTRY_LISTEN", "{port: 1883}, {port: 8081}]", "targetPort: schemas", "nodePort: 31883"} {
		if strings.Contains(off, text) || !strings.Contains(on, text) {
			t.Errorf("%q should appear only if the ports are enabled", text)
		}
	}
}

// A variable overrides the file, so the chart must not set it beside settings.anonymous.
func TestChartIsAnonymousOnlyWithoutSecurity(t *testing.T) {
	for values, want := range map[string]bool{
		"security.acls=false": false, "security.enabled=false": true, "security.enabled=false,settings.anonymous=mqtt": false,
	} {
		out, err := render("--set", values)
		must(t, err)
		if got := strings.Contains(out, "CAIRN_ANONYMOUS"); got != want {
			t.Errorf("%s: CAIRN_ANONYMOUS is set: %t, want %t", values, got, want)
		}
	}
}

// A pod that clients could not reach must not start, so it must not have a configuration file.
func TestChartConfiguresOnlyReachablePods(t *testing.T) {
	for values, want := range map[string]int{
		"replicas=3": 5, "replicas=0": 5, "replicas=1": 1, "replicas=4,spareServices=0": 4,
		"external.enabled=true,external.host=lan": 3,
	} {
		m := renderManifests(t, values)
		files := m.ofKind("ConfigMap")[0].Data
		if len(files) != want {
			t.Errorf("%s: %d pods are configured, want %d", values, len(files), want)
		}
		for file := range files {
			pod := strings.TrimSuffix(file, ".toml")
			if !slices.ContainsFunc(m.ofKind("Service"), func(s object) bool { return s.Metadata.Name == pod && s.Spec.Selector[podNameLabel] == pod }) {
				t.Errorf("%s: pod %s has no Service", values, pod)
			}
		}
	}
}

func TestChartRefusesUnsafeValues(t *testing.T) {
	for values, want := range map[string]string{
		"image.tag=latest":            "set a version tag",
		"image.repository=cairn:1.0":  "must not include a tag",
		"kafka.listeners=x":           "the chart manages",
		"replica=5":                   "replica",
		"replicas=-1":                 "replicas",
		"antiAffinity=hard":           "antiAffinity",
		"settings.kafka-listen=:9092": "kafka-listen",
		"mqtt.enabled=true,mqtt.external=NodePort,security.enabled=false": "requires security.enabled",
		"external.enabled=true":                                          "external.host is required",
		"external.enabled=true,external.type=LoadBalancer":               "external.domain is required",
		"external.enabled=true,external.host=lan,security.enabled=false": "requires security.enabled",
	} {
		_, err := render("--set", values)
		if err == nil {
			t.Errorf("%s is accepted", values)
		} else if _, message, _ := strings.Cut(err.Error(), "\n"); !strings.Contains(message, want) {
			t.Errorf("%s: %v", values, err)
		}
	}
	if _, err := render("--set-json", `kafka={"log.retention.ms": 9223372036854775807}`); err == nil || !strings.Contains(err.Error(), "in quotes") {
		t.Errorf("a number that Helm rounds: %v", err)
	}
}

// Values reach cairn.toml with their types, including large numbers, which Helm reads as floats.
func TestChartWritesValidSettings(t *testing.T) {
	dir := t.TempDir()
	values := write(t, filepath.Join(dir, "values.yaml"), `
settings: {log-level: debug, http-hosts: [console.example.com], linearizable-reads: true}
kafka: {log.retention.ms: 2592000000, log.flush.interval.messages: "9223372036854775807", auto.create.topics.enable: false}
image: {repository: "registry.lan:5000/cairn"}
external: {enabled: true, type: LoadBalancer, domain: example.com}
`)
	out, err := render("--values", values, "--show-only", "templates/configmap.yaml")
	must(t, err)
	secret := write(t, filepath.Join(dir, "secret"), run(t, cairn, "cluster", "secret", "new"))
	for file, want := range map[string]string{"cairn-0.toml": "= 2592000000\n", "cairn-2.toml": "EXTERNAL://cairn-2.example.com:9094"} {
		text := field(t, out, file)
		if !strings.Contains(text, want) {
			t.Errorf("%s lacks %q:\n%s", file, want, text)
		}
		run(t, cairn, "start", "--check", "--lan", "--secret-file", secret, "--data", filepath.Join(dir, "data"), "--config", write(t, filepath.Join(dir, file), text))
	}
}

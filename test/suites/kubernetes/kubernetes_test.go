//go:build kubernetes

package kubernetes

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The scenario is split into two tests, because on a slow host each takes most of a suite's budget.

func TestKubernetesRestarts(t *testing.T) {
	emulator := useKubernetes(t)
	t.Run("chart", func(t *testing.T) { testChart(t, emulator) })
	t.Run("plain manifests", func(t *testing.T) { testPlainManifests(t, emulator) })
}

func TestKubernetesScaling(t *testing.T) {
	// Five nodes share two emulated CPUs. With more threads, they spend that time waking each other.
	r, a := installChart(t, useKubernetes(t), "--set", "external.enabled=true,external.host="+machine,
		"--set-string", "extraEnv[0].name=GOMAXPROCS,extraEnv[0].value=1")
	s := startScenario(t, r, a)
	s.scale(guardedUnlessStarved)
	s.verify()
	checkNodePorts(t, a)
}

// installChart installs three nodes, with further arguments for Helm.
func installChart(t *testing.T, emulator string, args ...string) (*release, access) {
	r := newRelease(t, 7)
	r.watchCPU(emulator)
	// There is only one machine. All other values are the defaults.
	r.helm("install", append([]string{"--set", "antiAffinity=preferred,image.repository=" + repository}, args...)...)
	r.await()
	host := "cairn." + r.namespace + ".svc"
	return r, access{
		kafka: port(host, 9092), http: port(host, 9600), ca: r.kubectl("exec", "cairn-0", "--", "/cairn", "cluster", "ca"),
		password: r.kubectl("get", "secret", "cairn-credentials", "-o", `go-template={{index .data "admin-password" | base64decode}}`),
	}
}

// checkNodePorts checks that the external listener advertises only the machine's ports.
func checkNodePorts(t *testing.T, a access) {
	a.kafka = port(machine, 31090)
	a.checkExternal(t, func(b kmsg.MetadataResponseBroker) bool {
		return b.Host == machine && b.Port >= 31091 && b.Port <= 31093
	})
}

func testChart(t *testing.T, emulator string) {
	r, a := installChart(t, emulator)
	credentials := func() string { return r.kubectl("get", "secret", "cairn-credentials", "-o", "jsonpath={.data}") }
	installed := credentials()
	s := startScenario(t, r, a)
	s.upgrade() // also enables the external listener
	s.fail()
	s.verify()
	if credentials() != installed {
		t.Error("an upgrade has replaced the credentials")
	}
	checkNodePorts(t, a)

	_, err := try("", "helm", "-n", r.namespace, "upgrade", "cairn", chart, "--reuse-values", "--set", "replicas=2")
	if err == nil || !strings.Contains(err.Error(), "cannot scale from 3 to 2") {
		t.Errorf("scaling to two nodes: %v", err)
	}
	run(t, "helm", "-n", r.namespace, "uninstall", "cairn")
	r.kubectl("wait", "--for=delete", "--timeout", waitTimeout.String(), "pod/cairn-0", "pod/cairn-1", "pod/cairn-2")
	if credentials() != installed {
		t.Error("the credentials of the remaining volumes have changed")
	}
}

// The plain manifests form a cluster, which stays available while a change to them restarts its pods.
func testPlainManifests(t *testing.T, emulator string) {
	r := newRelease(t, 3)
	r.watchCPU(emulator)
	apply := func(yaml string) {
		_, err := try(strings.ReplaceAll(yaml, "image: cairn:latest", "image: "+repository+":latest"), "kubectl", "-n", r.namespace, "apply", "-f", "-")
		must(t, err)
		r.await()
	}
	enable := func(yaml, variable string) string {
		return strings.Replace(yaml, variable+`, value: "false"`, variable+`, value: "true"`, 1)
	}
	r.kubectl("create", "secret", "generic", "cairn", "--from-literal=join-secret="+strings.TrimSpace(run(t, cairn, "cluster", "secret", "new")))
	open := enable(run(t, "cat", "../../../packaging/kubernetes/cairn.yaml"), "CAIRN_ANONYMOUS")
	apply(open)
	l := startLoad(t, access{kafka: "cairn." + r.namespace + ".svc:9092"})
	l.nodeEvents = r.events
	whole := func() {
		eventually(t, "all replicas", func() error { return checkReplicas(t.Context(), l.admin, 3, true) })
	}
	whole()
	l.phase(t, "apply changed manifests", guarded, func() {
		apply(enable(open, "CAIRN_PUBLIC_METRICS"))
		whole()
	})
	l.verify(t)
	if log := r.kubectl("logs", "-l", "app.kubernetes.io/name=cairn", "--tail=-1"); strings.Contains(log, "waiting for the network") {
		t.Errorf("a pod has waited for DNS:\n%s", log)
	}
}

//go:build kubernetes

package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// release is a statefulSet that Helm has installed.
type release struct {
	t         *testing.T
	namespace string
	replicas  int
}

func TestKubernetes(t *testing.T) {
	useKubernetes(t)
	t.Run("chart", testChart)
	t.Run("released manifests", testReleasedManifests)
}

func testChart(t *testing.T) {
	r := &release{t: t, namespace: newNamespace(t, 7), replicas: 3}
	// There is only one machine. All other values are the defaults.
	r.helm("install", "--set", "antiAffinity=preferred,image.repository="+registry+"/cairn")
	r.await()
	credentials := func() string { return r.kubectl("get", "secret", "cairn-credentials", "-o", "jsonpath={.data}") }
	installed := credentials()
	host := "cairn." + r.namespace + ".svc"
	a := access{
		kafka: port(host, 9092), http: port(host, 9600), ca: r.kubectl("exec", "cairn-0", "--", "/cairn", "cluster", "ca"),
		password: r.kubectl("get", "secret", "cairn-credentials", "-o", `go-template={{index .data "admin-password" | base64decode}}`),
	}
	scenario(t, r, a, r.starved)
	if credentials() != installed {
		t.Error("an upgrade has replaced the credentials")
	}

	// The upgrade has enabled the external listener, which must advertise only the machine's ports.
	a.kafka = port(machine, 31090)
	outside := a.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	eventually(t, "a client outside Kubernetes", func() error {
		brokers, _, err := metadata(t.Context(), outside)
		for _, b := range brokers {
			if b.Host != machine || b.Port < 31091 || b.Port > 31093 {
				t.Fatalf("broker %d advertises %s:%d", b.NodeID, b.Host, b.Port)
			}
		}
		return err
	})
	for p := range int32(partitions) {
		must(t, outside.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: p}).FirstErr())
	}

	_, err := try("", "helm", "-n", r.namespace, "upgrade", "cairn", chart, "--reuse-values", "--set", "replicas=2")
	if err == nil || !strings.Contains(err.Error(), "cannot scale from 3 to 2") {
		t.Errorf("scaling to two nodes: %v", err)
	}
	run(t, "helm", "-n", r.namespace, "uninstall", "cairn")
	r.kubectl("wait", "--for=delete", "--timeout", patience.String(), "pod/cairn-0", "pod/cairn-1", "pod/cairn-2")
	if credentials() != installed {
		t.Error("the credentials of the remaining volumes have changed")
	}
}

// The manifests of the last release work unchanged with the new image.
func testReleasedManifests(t *testing.T) {
	r := &release{t: t, namespace: newNamespace(t, 3), replicas: 3}
	manifests := run(t, "git", "-c", "safe.directory=*", "show", "1fd5b15:packaging/kubernetes/cairn.yaml")
	_, err := try(strings.ReplaceAll(manifests, "image: cairn:latest", "image: "+registry+"/cairn:latest"), "kubectl", "-n", r.namespace, "apply", "-f", "-")
	must(t, err)
	r.await()
	l := startLoad(t, access{kafka: "cairn." + r.namespace + ".svc:9092"})
	// Their readiness probe does not wait for replicas, so the ISRs are not guarded.
	l.phase(t, "rolling restart", false, func() {
		r.kubectl("rollout", "restart", "statefulset/cairn")
		r.await()
		eventually(t, "all replicas", func() error { return checkReplicas(t.Context(), l.admin, 3, true) })
	})
	l.verify(t)
	if log := r.kubectl("logs", "-l", "app.kubernetes.io/name=cairn", "--tail=-1"); strings.Contains(log, "waiting for the network") {
		t.Errorf("a pod has waited for DNS:\n%s", log)
	}
}

func (r *release) kubectl(args ...string) string {
	r.t.Helper()
	return run(r.t, append([]string{"kubectl", "-n", r.namespace}, args...)...)
}

func (r *release) helm(verb string, args ...string) {
	r.t.Helper()
	run(r.t, append([]string{"helm", "-n", r.namespace, verb, "cairn", chart, "--timeout", patience.String()}, args...)...)
}

// await waits until exactly the desired pods exist, and are up to date and ready.
func (r *release) await() {
	r.t.Helper()
	r.kubectl("rollout", "status", "statefulset/cairn", "--timeout", patience.String())
	for i := r.replicas; i < 5; i++ {
		r.kubectl("wait", "--for=delete", "--timeout", patience.String(), podName(i))
	}
	for i := range r.replicas {
		r.kubectl("wait", "--for=create", "--timeout", patience.String(), podName(i))
		r.kubectl("wait", "--for=condition=Ready", "--timeout", patience.String(), podName(i))
	}
}

// starved reports whether a running broker has lost its registration since the given time. Five nodes
// can saturate the emulated CPUs, which shrinks ISRs whatever the chart does. TestProcesses has no such
// exception.
func (r *release) starved(since time.Time) bool {
	log := r.kubectl("logs", "-l", "app.kubernetes.io/component=node", "--tail=-1", "--since-time", since.Format(time.RFC3339))
	return strings.Contains(log, "broker registration expired")
}

func podName(ordinal int) string { return fmt.Sprintf("pod/cairn-%d", ordinal) }

func (r *release) upgrade() {
	r.helm("upgrade", "--reuse-values", "--set", "image.tag=next,external.enabled=true,external.host="+machine)
	r.await()
}

func (r *release) scale(replicas int) {
	r.replicas = replicas
	r.helm("upgrade", "--reuse-values", "--set", fmt.Sprint("replicas=", replicas))
	r.await()
}

func (r *release) deletePods(ordinals ...int) {
	args := []string{"delete"}
	for _, i := range ordinals {
		args = append(args, podName(i))
	}
	r.kubectl(args...)
	r.await()
}

func (r *release) loseVolume(ordinal int) {
	exists := ordinal < r.replicas
	// A claim is deleted only after its pod.
	r.kubectl("delete", fmt.Sprint("persistentvolumeclaim/data-cairn-", ordinal), fmt.Sprint("--wait=", !exists))
	if exists {
		r.deletePods(ordinal)
	}
}

//go:build kubernetes

package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestAPIServer checks what needs a real API server, but no running pod.
func TestAPIServer(t *testing.T) {
	shell(t, "ip address add %s/32 dev lo", controlPlane)
	t.Cleanup(func() { _, _ = try("", "ip", "address", "delete", controlPlane+"/32", "dev", "lo") })
	startAPIServer(t, t.TempDir())

	t.Run("all objects are valid", func(t *testing.T) {
		namespace := newNamespace(t, 0)
		run(t, "kubectl", "label", "namespace", namespace, "pod-security.kubernetes.io/warn=restricted")
		create := []string{"kubectl", "-n", namespace, "create", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f"}
		run(t, append(create, "../../../packaging/kubernetes/cairn.yaml")...)
		for _, values := range []string{
			"security.enabled=false,replicas=1,antiAffinity=none",
			"security.existingSecret=mine,external.enabled=true,external.host=lan,antiAffinity=preferred",
			"external.enabled=true,external.type=LoadBalancer,external.domain=example.com,networkPolicy.external[0].ipBlock.cidr=192.0.2.0/24," +
				"networkPolicy.monitoring[0].namespaceSelector.matchLabels.team=monitoring,image.pullSecrets[0]=registry,nodeSelector.disk=ssd",
		} {
			yaml, err := render("--namespace", namespace, "--set", values)
			must(t, err)
			_, err = try(yaml, append(create, "-")...)
			must(t, err)
		}
	})

	t.Run("an installation needs a node to secure", func(t *testing.T) {
		_, err := try("", "helm", "install", "cairn", chart, "--namespace", newNamespace(t, 0), "--set", "replicas=0")
		if err == nil || !strings.Contains(err.Error(), "cannot install with replicas=0") {
			t.Errorf("got %v", err)
		}
	})

	t.Run("every pod has a Service", func(t *testing.T) {
		r := newRelease(t, 0)
		expect := func(when string, services int) {
			t.Helper()
			names := strings.Fields(r.kubectl("get", "services", "-o", "name"))
			for i := range services + 1 {
				if slices.Contains(names, fmt.Sprint("service/cairn-", i)) != (i < services) {
					t.Errorf("%s: want Services for %d pods, got %v", when, services, names)
					return
				}
			}
		}
		r.helm("install", "--no-hooks")
		expect("after the installation", 5)

		// As the manual says, Helm takes over the number of replicas again after kubectl scale.
		r.kubectl("scale", "statefulset/cairn", "--replicas=5")
		r.helm("upgrade", "--reuse-values", "--set", "replicas=7", "--force-conflicts")
		expect("after scaling up", 9)

		r.kubectl("run", "cairn-6", "--image=cairn", `--overrides={"spec": {"serviceAccountName": "cairn", "containers": [{"name": "cairn", "image": "cairn",
			"securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}}}]}}`)
		for range 2 {
			r.helm("upgrade", "--reuse-values", "--set", "replicas=3")
			expect("while a pod is draining", 7)
		}
		eventually(t, "the pod's event", func() error {
			if !slices.ContainsFunc(r.timeline.all(), func(e event) bool { return strings.HasPrefix(e.kind, "pod cairn-6 Pending") }) {
				return fmt.Errorf("got only %v", r.timeline.all())
			}
			return nil
		})
		r.kubectl("delete", podName(6))
		r.helm("upgrade", "--reuse-values")
		expect("after scaling down", 5)
	})
}

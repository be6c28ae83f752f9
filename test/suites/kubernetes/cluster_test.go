//go:build kubernetes

package kubernetes

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// The addresses of the test's network. The script init has them too.
const (
	controlPlane = "10.47.0.1"
	machine      = "10.47.0.2"
)

// TestHold boots Kubernetes in the directory TEST_CLUSTER, and keeps it for other runs until the
// process whose ID is in TEST_CLUSTER/pid gets SIGTERM.
func TestHold(t *testing.T) {
	dir := os.Getenv("TEST_CLUSTER")
	if _, err := os.Stat(filepath.Join(dir, "pid")); dir == "" || err == nil {
		t.Skip("TEST_CLUSTER is not set, or its cluster is running")
	}
	must(t, os.Mkdir(dir, 0o700))
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	boot(t, dir)
	ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	write(t, filepath.Join(dir, "pid"), strconv.Itoa(os.Getpid()))
	t.Log("Kubernetes is ready")
	<-ctx.Done()
}

// useKubernetes points kubectl, Helm and the resolver at the cluster of TestHold, or at a new one. It
// returns the process ID of the emulator.
func useKubernetes(t *testing.T) (emulator string) {
	dir := os.Getenv("TEST_CLUSTER")
	if dir != "" {
		t.Setenv("KUBECONFIG", filepath.Join(dir, "kubeconfig"))
	} else {
		dir = t.TempDir()
		boot(t, dir)
	}
	overlay(t, "/etc/resolv.conf", "nameserver "+controlPlane+"\nsearch cluster.local\noptions ndots:5\n")
	serveRegistry(t)
	return run(t, "cat", filepath.Join(dir, "machine.pid"))
}

// startIn starts a command until the test ends. A $ in the command stands for the directory dir.
func startIn(t *testing.T, dir, command string) {
	args := strings.Fields(strings.ReplaceAll(command, "$", dir+"/"))
	log := filepath.Join(dir, args[0]+".log")
	must(t, daemon(t, log).Start(log, nil, args...))
}

// startAPIServer starts etcd and the API server, and points kubectl and Helm at it.
func startAPIServer(t *testing.T, dir string) {
	at := func(name string) string { return filepath.Join(dir, name) }
	run(t, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=kubernetes",
		"-addext", "subjectAltName=IP:"+controlPlane+",IP:10.49.0.1", "-keyout", at("key.pem"), "-out", at("cert.pem"))
	token := rand.Text()
	write(t, at("tokens"), token+",admin,1,system:masters\n")
	t.Setenv("KUBECONFIG", at("kubeconfig"))
	shell(t, `kubectl config set-cluster test --server https://%s:6443 --embed-certs --certificate-authority %q
		kubectl config set-credentials admin --token %s
		kubectl config set-context test --cluster test --user admin; kubectl config use-context test`, controlPlane, at("cert.pem"), token)

	startIn(t, dir, "etcd --data-dir $etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379")
	startIn(t, dir, `kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address `+controlPlane+` --cert-dir $certs
		--tls-cert-file $cert.pem --tls-private-key-file $key.pem --token-auth-file $tokens --authorization-mode RBAC
		--service-account-key-file $key.pem --service-account-signing-key-file $key.pem --service-account-issuer https://kubernetes
		--service-cluster-ip-range 10.49.0.0/24 --kubelet-preferred-address-types InternalIP`)
	eventually(t, "the API server", func() error {
		_, err := try("", "kubectl", "get", "--raw", "/readyz")
		return err
	})
}

// boot starts the control plane and the virtual machine, and waits until the machine can run pods.
func boot(t *testing.T, dir string) {
	at := func(name string) string { return filepath.Join(dir, name) }
	shell(t, `ip tuntap add tap0 mode tap; ip address add %s/24 dev tap0; ip link set tap0 up
		ip route add 10.48.0.0/15 via %s`, controlPlane, machine)
	startAPIServer(t, dir)

	run(t, "mke2fs", "-q", "-t", "ext4", "-d", filepath.Join(downloads, "root"), at("disk"), "12G")
	_, err := try("write init init\nwrite "+at("kubeconfig")+" kubeconfig\n", "debugfs", "-w", "-f", "-", at("disk"))
	must(t, err)
	log := at("machine.log")
	vm := daemon(t, log)
	must(t, vm.Start(log, nil, "qemu-system-x86_64", "-accel", "tcg,thread=multi", "-M", "q35", "-cpu", "Nehalem", "-smp", "2", "-m", "2560",
		"-display", "none", "-serial", "stdio", "-no-reboot", "-kernel", filepath.Join(downloads, "vmlinuz"), "-initrd", filepath.Join(downloads, "initrd"),
		"-append", "console=ttyS0 quiet mitigations=off tsc=reliable panic=1", "-drive", "file="+at("disk")+",format=raw,if=virtio,cache=unsafe",
		"-nic", "tap,ifname=tap0,script=no,downscript=no,model=virtio-net-pci"))
	write(t, at("machine.pid"), strconv.Itoa(vm.PID()))

	startIn(t, dir, `kube-controller-manager --kubeconfig $kubeconfig --leader-elect=false --secure-port 0 --root-ca-file $cert.pem
		--service-account-private-key-file $key.pem --flex-volume-plugin-dir $flex --node-monitor-grace-period 5m`)
	startIn(t, dir, "kube-scheduler --kubeconfig $kubeconfig --leader-elect=false --secure-port 0")
	// As in many clusters, the name of a restarted pod is outdated for up to 30 s.
	write(t, at("Corefile"), fmt.Sprintf(".:53 {\nbind %s\nkubernetes cluster.local in-addr.arpa {\nkubeconfig %s test\nttl 30\n}\ncache 30\n}\n", controlPlane, at("kubeconfig")))
	startIn(t, dir, "coredns -conf $Corefile")
	eventually(t, "the machine", func() error {
		if !vm.Running() {
			t.Fatalf("the virtual machine has stopped: %v", vm.Exit())
		}
		_, err := try("", "kubectl", "wait", "--for=condition=Ready", "--timeout=20s", "node/machine")
		if err != nil {
			_, _ = try("", "kubectl", "wait", "--for=create", "--timeout=20s", "node/machine")
		}
		return err
	})
}

// newNamespace creates a namespace that enforces the Pod Security level "restricted", and provides
// unused volumes. A failed test prints the namespace's events and logs.
func newNamespace(t *testing.T, volumes int) string {
	name := "test-" + strings.ToLower(rand.Text()[:6])
	run(t, "kubectl", "create", "namespace", name)
	run(t, "kubectl", "label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted")
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := try("", "sh", "-c", `kubectl -n $0 get pods,pvc -o wide; kubectl -n $0 get events --sort-by .lastTimestamp | tail -40
				kubectl -n $0 logs --prefix --tail 150 -l app.kubernetes.io/name=cairn; true`, name)
			t.Log(out)
		}
		_, _ = try("", "kubectl", "-n", name, "delete", "statefulsets,jobs,services", "--all")
		_, _ = try("", "kubectl", "-n", name, "delete", "pods", "--all", "--grace-period=1")
		_, _ = try("", "kubectl", "delete", "namespace", name, "--wait=false")
	})
	if volumes == 0 {
		return name
	}
	var yaml strings.Builder
	first := len(strings.Fields(run(t, "kubectl", "get", "persistentvolumes", "-o", "name")))
	for i := first; i < first+volumes; i++ {
		fmt.Fprintf(&yaml, `---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-%d}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /volumes/%[1]d}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [machine]}]}]}}
`, i)
	}
	_, err := try(yaml.String(), "kubectl", "create", "-f", "-")
	must(t, err)
	return name
}

//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/test/nodes/process"
)

const (
	gateway         = "10.50.0.1"
	serviceNetwork  = "10.52.0.0/24"
	podNamespace    = "test"
	externalDomain  = "external.cluster.local"
	podNameLabel    = "statefulset.kubernetes.io/pod-name"
	externalDNSName = "external-dns.alpha.kubernetes.io/hostname"
)

// podNetwork does for plain processes what kube-proxy, CoreDNS and ExternalDNS do for pods. Its DNS
// cache outlasts every test, so a test fails if a node or a client waits for a name to change.
type podNetwork struct {
	t        *testing.T
	dir      string
	dns      *process.Process
	serial   int
	services []string // a Service's position determines its cluster IP
}

func newPodNetwork(t *testing.T) *podNetwork {
	n := &podNetwork{t: t, dir: t.TempDir()}
	n.dns = daemon(t, filepath.Join(n.dir, "coredns.log"))
	bridge(t, "pods", gateway+"/24")
	shell(t, `ip route add %s dev pods; cd /proc/sys/net/ipv4
		echo 1 >ip_forward; echo 0 >conf/all/send_redirects; echo 0 >conf/pods/send_redirects`, serviceNetwork)
	t.Cleanup(func() { _, _ = try("", "sh", "-c", "nft delete table services; echo 0 >/proc/sys/net/ipv4/ip_forward") })
	overlay(t, "/etc/resolv.conf", "nameserver "+gateway+"\nsearch "+podNamespace+".svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n")
	return n
}

// publish points the release's Services and names at the pods. A pod that does not exist has no address.
func (n *podNetwork) publish(m manifests, addresses []string) {
	n.serial++
	zone := fmt.Sprintf("$ORIGIN %s.svc.cluster.local.\n$TTL 1800\ncluster.local. SOA ns admin %d 60 60 60 1800\n*.serial-%[2]d A %s\n", podNamespace, n.serial, gateway)
	rules := ""
	for _, s := range m.ofKind("Service") {
		name := s.Metadata.Name
		var endpoints []string
		for i, address := range addresses {
			pod := fmt.Sprint("cairn-", i)
			if only := s.Spec.Selector[podNameLabel]; address == "" || only != nil && only != pod {
				continue
			}
			endpoints = append(endpoints, fmt.Sprintf("%d : %s", len(endpoints), address))
			if s.Spec.ClusterIP == "None" {
				zone += fmt.Sprintf("%s A %s\n%s.%[1]s A %[2]s\n", name, address, pod)
			}
		}
		if s.Spec.ClusterIP == "None" {
			continue
		}
		if !slices.Contains(n.services, name) {
			n.services = append(n.services, name)
		}
		ip := fmt.Sprint("10.52.0.", 1+slices.Index(n.services, name))
		zone += fmt.Sprintf("%s A %s\n", name, ip)
		if host := s.Metadata.Annotations[externalDNSName]; host != "" {
			zone += fmt.Sprintf("%s. A %s\n", host, ip)
		}
		for _, p := range s.Spec.Ports {
			if len(endpoints) > 0 {
				rules += fmt.Sprintf("ip daddr %s tcp dport %d dnat to numgen random mod %d map {%s} : %d\n",
					ip, p.Port, len(endpoints), strings.Join(endpoints, ", "), m.containerPort(n.t, p.TargetPort))
			}
		}
	}
	_, err := try(fmt.Sprintf(`table services; delete table services; table services {
		chain translate {
			%s}
		chain from_pods { type nat hook prerouting priority -100; jump translate; }
		chain from_test { type nat hook output priority -100; jump translate; }
		chain replies { type nat hook postrouting priority 100; ct status dnat masquerade; }
		chain unserved_pods { type filter hook forward priority 0; ip daddr %s reject; }
		chain unserved_test { type filter hook output priority 0; ip daddr %[2]s reject; }
	}
	`, rules, serviceNetwork), "nft", "-f", "-")
	must(n.t, err)

	file := filepath.Join(n.dir, "zone")
	must(n.t, os.Rename(write(n.t, file+".new", zone), file))
	if !n.dns.Started() {
		config := write(n.t, filepath.Join(n.dir, "Corefile"), fmt.Sprintf(".:53 {\nbind %s\nfile %s cluster.local {\nreload 200ms\n}\ncache 1800\n}\n", gateway, file))
		must(n.t, n.dns.Start(filepath.Join(n.dir, "coredns.log"), nil, "coredns", "-conf", config))
	}
}

// awaitNames waits until DNS serves the published names. It queries new names, to bypass the cache.
func (n *podNetwork) awaitNames() {
	resolver := net.Resolver{Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, port(gateway, 53))
	}}
	eventually(n.t, "DNS", func() error {
		_, err := resolver.LookupHost(n.t.Context(), fmt.Sprintf("%s.serial-%d.%s.svc.cluster.local.", rand.Text(), n.serial, podNamespace))
		return err
	})
}

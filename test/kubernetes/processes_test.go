//go:build kubernetes

package kubernetes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"cairn/test/nodes/process"
)

// hostsCacheTime is how long Go's resolver caches /etc/hosts. It stands for the TTL of a cluster's DNS.
const hostsCacheTime = 5 * time.Second

// processes is a statefulSet of plain processes with the chart's settings, each in its own network
// namespace.
type processes struct {
	t         *testing.T
	dir       string
	pods      [5]*process.Process
	addresses [5]string // empty while the pod does not exist
	started   int
}

func newProcesses(t *testing.T) (*processes, access) {
	s := &processes{t: t, dir: t.TempDir()}
	bridge(t, "pods", "10.50.0.1/24")
	overlay(t, "/etc/hosts", "")
	overlay(t, "/etc/resolv.conf", "nameserver 127.0.0.1\n")
	a := access{kafka: "cairn.test.svc:9092", http: "cairn.test.svc:9600", password: "the admin's password"}
	secret := write(t, filepath.Join(s.dir, "secret"), run(t, cairn, "cluster", "secret", "new"))
	for i := range s.pods {
		s.pods[i] = daemon(t, s.log(i))
	}
	s.start(0, 1, 2)
	for range 2 { // a repetition is harmless
		_, err := try(a.password, cairn, "kubernetes", "setup", "admin", "--node", "cairn-nodes:9601", "--secret-file", secret)
		must(t, err)
	}
	s.await(0, 1, 2)
	a.ca = run(t, s.exec(0, "cluster", "ca")...)
	return s, a
}

func TestProcesses(t *testing.T) {
	s, a := newProcesses(t)
	scenario(t, s, a, nil)

	// Three nodes cannot spare one, and a refused drain leaves the node as it was.
	if _, err := try("", s.exec(2, "cluster", "drain")...); err == nil || !strings.Contains(err.Error(), "only 2 nodes would remain") {
		t.Errorf("draining one of three nodes: %v", err)
	}
	eventually(t, "all members", func() error { return a.checkMembers(3) })
}

// A node that is still copying after a restart passes /readyz, but not /readyz?replicas=in-sync.
func TestProcessesWaitForReplicas(t *testing.T) {
	s, _ := newProcesses(t)
	run(t, s.exec(0, "topic", "create", "slow", "--partitions", "1", "--replicas", "3",
		"--config", "leader.replication.throttled.replicas=*", "--config", "follower.replication.throttled.replicas=*")...)
	throttle := func(rate string) {
		for _, id := range []string{"1", "2", "3"} {
			run(t, s.exec(0, "broker", "alter", id, "--config", "leader.replication.throttled.rate="+rate, "--config", "follower.replication.throttled.rate="+rate)...)
		}
	}
	throttle("1000")
	s.stop(2)
	_, err := try(strings.Repeat(run(t, "sh", "-c", "head -c 750000 /dev/urandom | base64 -w 1000"), 20), s.exec(0, "produce", "slow")...)
	must(t, err)
	s.start(2)
	url := "http://" + port(s.addresses[2], 9600) + "/readyz"
	eventually(t, "the node to serve, and to report that it is behind", func() error {
		err := probe(url + "?replicas=in-sync")
		if err == nil {
			t.Fatal("the node is ready while it copies")
		}
		if !strings.Contains(err.Error(), "slow-0") {
			return err
		}
		return probe(url)
	})
	if err := probe(url + "?replicas=insync"); err == nil || !strings.Contains(err.Error(), "status 400") {
		t.Errorf("a misspelled probe: %v", err)
	}
	throttle("1000000000")
	s.await(2)
}

func (s *processes) log(i int) string  { return filepath.Join(s.dir, fmt.Sprintf("cairn-%d.log", i)) }
func (s *processes) data(i int) string { return filepath.Join(s.dir, fmt.Sprintf("data-%d", i)) }

// exec returns the command line that runs cairn as if in a pod.
func (s *processes) exec(i int, args ...string) []string {
	return append([]string{"env", "CAIRN_DATA=" + s.data(i), cairn}, args...)
}

// publish writes the names that the DNS of Kubernetes would have.
func (s *processes) publish() {
	var hosts strings.Builder
	for i, address := range s.addresses {
		if address != "" {
			fmt.Fprintf(&hosts, "%s cairn-%d.cairn-nodes cairn-%[2]d.cairn-nodes.test.svc cairn-nodes cairn.test.svc\n", address, i)
		}
	}
	write(s.t, "/etc/hosts", hosts.String())
}

func (s *processes) start(ordinals ...int) {
	for _, i := range ordinals {
		s.started++
		namespace, name := fmt.Sprintf("pod%d", s.started), fmt.Sprintf("cairn-%d.cairn-nodes", i)
		s.addresses[i] = fmt.Sprintf("10.50.0.%d", s.started+1)
		attach(s.t, namespace, "pods", s.addresses[i]+"/24")
		must(s.t, s.pods[i].Start(s.log(i), []string{
			"CAIRN_DATA=" + s.data(i), "CAIRN_LAN=true", "CAIRN_MEMORY=128MiB", "CAIRN_SECRET_FILE=" + filepath.Join(s.dir, "secret"), "CAIRN_EXPECT=3",
			"CAIRN_JOIN=cairn-nodes:9601,cairn-0.cairn-nodes:9601,cairn-1.cairn-nodes:9601,cairn-2.cairn-nodes:9601",
			"CAIRN_LINK_ADVERTISE=" + name + ":9601", "CAIRN_KAFKA_ADVERTISE=" + name + ".test.svc:9092",
		}, "ip", "netns", "exec", namespace, cairn, "start"))
	}
	s.publish()
}

// inParallel calls f for each pod at the same time.
func (s *processes) inParallel(ordinals []int, f func(i int) error) {
	errs := make([]error, len(s.pods))
	var all sync.WaitGroup
	for _, i := range ordinals {
		all.Go(func() { errs[i] = f(i) })
	}
	all.Wait()
	must(s.t, errors.Join(errs...))
}

func (s *processes) terminate(i int) error {
	s.addresses[i] = ""
	return s.pods[i].Stop(s.pods[i].PID(), patience)
}

func (s *processes) stop(ordinals ...int) {
	s.inParallel(ordinals, s.terminate)
	s.publish()
}

func (s *processes) await(ordinals ...int) {
	for _, i := range ordinals {
		eventually(s.t, fmt.Sprintf("pod %d", i), func() error {
			if !s.pods[i].Running() {
				s.t.Fatalf("pod %d has ended: %v", i, s.pods[i].Exit())
			}
			return probe("http://" + port(s.addresses[i], 9600) + "/readyz?replicas=in-sync")
		})
	}
}

func (s *processes) upgrade() {
	for i := 2; i >= 0; i-- {
		s.deletePods(i)
		time.Sleep(hostsCacheTime) // minReadySeconds
	}
}

func (s *processes) scale(replicas int) {
	if replicas == len(s.pods) {
		s.start(3, 4)
		s.await(3, 4)
		return
	}
	s.inParallel([]int{3, 4}, func(i int) error {
		_, err := try("", s.exec(i, "cluster", "drain")...) // the preStop hook
		return errors.Join(err, s.terminate(i))
	})
	s.publish()
}

func (s *processes) deletePods(ordinals ...int) {
	s.stop(ordinals...)
	s.start(ordinals...)
	s.await(ordinals...)
}

func (s *processes) loseVolume(i int) {
	existed := s.pods[i].Running()
	s.pods[i].Kill()
	must(s.t, os.RemoveAll(s.data(i)))
	if existed {
		s.start(i)
		s.await(i)
	}
}

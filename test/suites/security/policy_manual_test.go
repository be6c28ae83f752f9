//go:build security

package security

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// policyLoad writes numbered values until it is stopped, and remembers the acknowledged ones.
type policyLoad struct {
	stop func()

	mu           sync.Mutex
	acknowledged []string
	failure      error // the first one
}

func startPolicyLoad(t *testing.T, name string, write func(ctx context.Context, value string) error) *policyLoad {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l := &policyLoad{stop: func() { cancel(); running.Wait() }}
	t.Cleanup(l.stop)
	running.Go(func() {
		pace := time.NewTicker(5 * time.Millisecond)
		defer pace.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			value := fmt.Sprint(name, "-", i)
			err := write(ctx, value)
			l.mu.Lock()
			if err == nil {
				l.acknowledged = append(l.acknowledged, value)
			} else if l.failure == nil && ctx.Err() == nil {
				l.failure = err
			}
			l.mu.Unlock()
			<-pace.C
		}
	})
	return l
}

func (l *policyLoad) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acknowledged)
}

// policyProgress waits until each load has had more writes acknowledged.
func policyProgress(t *testing.T, loads ...*policyLoad) {
	t.Helper()
	for _, l := range loads {
		before := l.count()
		harness.Eventually(t, "the load makes progress", func() error {
			if l.count() < before+20 {
				return errors.New("too few writes were acknowledged")
			}
			return nil
		})
	}
}

func policyProducer(t *testing.T, l *policyLAN, name string, opts ...kgo.Opt) *policyLoad {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(l.host(1), l.host(2), l.host(3)), kgo.ClientID(name), kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerLinger(0))...)
	harness.Must(t, err)
	t.Cleanup(client.Close)
	return startPolicyLoad(t, name, func(ctx context.Context, value string) error {
		done := make(chan error, 1)
		client.Produce(ctx, &kgo.Record{Topic: "readings", Key: []byte(value), Value: []byte(value)}, func(_ *kgo.Record, err error) { done <- err })
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

const policyKazoo = `
import sys
from kazoo.client import KazooClient
zk = KazooClient(hosts=sys.argv[1], use_ssl=sys.argv[2] == "tls", ca="ca.pem")
zk.start(timeout=3)
print(zk.get_async("/wages").get(timeout=3)[0].decode())
`

// policyAnonymous returns the anonymous clients that get data from a machine.
func policyAnonymous(l *policyLAN, m int) (served []string) {
	host, python := l.host(m), os.Getenv("TEST_CAIRN_PYTHON")
	kcat := "kcat -b " + host + " -m 2 -L"
	var mu sync.Mutex
	var running sync.WaitGroup
	for name, c := range map[string]struct {
		args []string
		data string
	}{
		"kcat":           {strings.Fields(kcat), "readings"},
		"kcat TLS":       {strings.Fields(kcat + " -X security.protocol=ssl -X ssl.ca.location=ca.pem"), "readings"},
		"kazoo":          {[]string{"timeout", "10", python, "-c", policyKazoo, host + ":2181", "plain"}, "private"},
		"kazoo TLS":      {[]string{"timeout", "10", python, "-c", policyKazoo, host + ":2181", "tls"}, "private"},
		"curl metrics":   {[]string{"curl", "-s", "--noproxy", "*", "http://" + host + ":9600/metrics"}, "cairn_ready"},
		"curl TLS":       {[]string{"curl", "-s", "--noproxy", "*", "--cacert", "ca.pem", "https://" + host + ":9600/metrics"}, "cairn_ready"},
		"curl cluster":   {[]string{"curl", "-s", "--noproxy", "*", "http://" + host + ":9600/cluster"}, "members"},
		"curl ZooKeeper": {[]string{"curl", "-s", "--noproxy", "*", "http://" + host + ":9600/commands/dump"}, "session_id_to_ephemeral_paths"},
	} {
		running.Go(func() {
			if out, _ := l.client("", c.args...); strings.Contains(out, c.data) {
				mu.Lock()
				defer mu.Unlock()
				served = append(served, name)
			}
		})
	}
	running.Wait()
	return served
}

// Three open nodes of the previous release are upgraded and secured under load, with the
// steps in docs/secure/security.md. A fourth node then joins with default settings.
func TestPolicySecuresARunningCluster(t *testing.T) {
	l := newPolicyLAN(t, 4, func() []string {
		venv := harness.Download(t, "prepare_kazoo", "$venv")
		return []string{"TEST_CAIRN_PYTHON=" + venv + "/bin/python", "TEST_CAIRN_BINARY_" + harness.PreviousRelease + "=" + harness.ReleasedBinary(t, harness.PreviousRelease)}
	})
	if l == nil {
		return
	}
	flags := []string{"--lan", "--join", fmt.Sprintf("%s:9601,%s:9601,%s:9601", l.host(1), l.host(2), l.host(3))}
	for m := 1; m <= 3; m++ {
		l.start(m, harness.ReleasedBinary(t, harness.PreviousRelease), flags...)
	}
	l.awaitReady(1, 2, 3)
	harness.Eventually(t, "create the topic", func() error {
		_, err := l.try(1, "", "topic create readings --partitions 6 --replicas 3")
		return err
	})
	l.run(1, "zk create /wages private")
	l.run(1, "zk create /load")
	migrating, forgotten := policyProducer(t, l, "migrating"), policyProducer(t, l, "forgotten")
	conn, err := policyZooKeeper(nil, l.host(1)+":2181", l.host(2)+":2181", l.host(3)+":2181")
	harness.Must(t, err)
	znodes := startPolicyLoad(t, "znode", func(_ context.Context, value string) error {
		_, err := conn.Create("/load/"+value, nil, 0, zk.WorldACL(zk.PermAll))
		return err
	})
	t.Cleanup(conn.Close)
	policyProgress(t, migrating, forgotten, znodes)
	for m := 1; m <= 3; m++ {
		l.start(m, harness.Binary(t), flags...)
		l.awaitReady(m)
		policyProgress(t, migrating, forgotten, znodes)
	}
	if served := policyAnonymous(l, 1); len(served) != 5 {
		t.Fatalf("the open cluster should serve all five plaintext clients, but serves %v", served)
	}

	l.run(1, "user create anna --role admin")
	if out := l.run(1, "security enable --transition"); !strings.Contains(out, "migrating") || !strings.Contains(out, "zookeeper") {
		t.Errorf("the clients are not listed:\n%s", out)
	}
	policyProgress(t, migrating, forgotten, znodes)
	l.run(2, "user create sensor-7")
	l.run(2, "acl allow sensor-7 write --topic readings")
	migrating.stop()
	secured := policyProducer(t, l, "secured", kgo.DialTLSConfig(harness.Trusting(t, l.run(2, "cluster ca"))), scramLogin("sensor-7"))
	policyProgress(t, secured, forgotten, znodes)
	settings := l.kcatSettings(3, "anna")
	if served := strings.Join(policyAnonymous(l, 1), ","); !strings.Contains(served, "kcat TLS") || !strings.Contains(served, "kazoo TLS") {
		t.Fatalf("the transition should serve anonymous clients over TLS, but serves %v", served)
	}
	policyFails(t, "forgotten")(l.try(3, "", "security enable"))
	if out := l.run(3, "security enable --yes"); strings.Contains(out, "sensor-7") {
		t.Errorf("the reconfigured client is listed:\n%s", out)
	}
	policyProgress(t, secured)
	before := forgotten.count() + znodes.count()

	l.start(4, harness.Binary(t), "--lan")
	l.awaitReady(4)
	l.run(1, "cluster invite")
	if out, err := l.try(4, l.run(1, "cluster secret"), "join --json "+l.host(1)); err != nil || !strings.Contains(out, `"joined":true`) {
		t.Fatalf("join: %v\n%s", err, out)
	}
	l.awaitReady(4)
	l.run(1, "topic create later --partitions 8")
	if out := l.run(1, "topic describe later"); !regexp.MustCompile(`(?m)^\d+\s+4\s`).MatchString(out) {
		t.Fatalf("node 4 leads no partition:\n%s", out)
	}
	for p := range 8 {
		_, err := l.client("x\n", "kcat", "-F", settings, "-P", "-t", "later", "-p", fmt.Sprint(p))
		harness.Must(t, err)
	}
	for m := 1; m <= 4; m++ {
		if served := policyAnonymous(l, m); len(served) > 0 {
			t.Errorf("node %d serves these anonymous clients: %v", m, served)
		}
	}
	t.Log("\n" + l.run(4, "security status"))
	policyProgress(t, secured)
	if after := forgotten.count() + znodes.count(); after != before {
		t.Errorf("anonymous clients had %d writes acknowledged under the policy", after-before)
	}

	secured.stop()
	forgotten.stop()
	conn.Close()
	znodes.stop()
	records, err := l.client("", "kcat", "-F", settings, "-C", "-q", "-e", "-t", "readings")
	harness.Must(t, err)
	stored := map[string]int{}
	for _, value := range strings.Fields(records + l.run(4, "zk ls /load")) {
		stored[value]++
	}
	for _, load := range []*policyLoad{migrating, forgotten, secured, znodes} {
		for _, value := range load.acknowledged {
			if stored[value] != 1 {
				t.Fatalf("%s was acknowledged, and is stored %d times", value, stored[value])
			}
		}
		t.Logf("%d acknowledged writes are stored, up to %s", load.count(), load.acknowledged[load.count()-1])
	}
	harness.Must(t, errors.Join(migrating.failure, secured.failure))
}

// The steps in docs/start/secure-cluster.md, followed by changes that users make to such a cluster.
func TestPolicyFromEmptyMachines(t *testing.T) {
	l := newPolicyLAN(t, 3, func() []string { return nil })
	if l == nil {
		return
	}
	base := fmt.Sprintf("lan = true\nexpect = 3\nsecret-file = %q\n", l.file("secret", l.run(1, "cluster secret new")))
	start := func(m int, settings string) {
		l.start(m, harness.Binary(t), "--config", l.file(fmt.Sprint(m, ".toml"), base+settings))
	}
	start(1, "")
	start(2, "")
	start(3, fmt.Sprintf("[kafka]\n\"advertised.listeners\" = \"SASL_SSL://%s:9092\"\n", l.host(3)))
	l.awaitReady(1, 2, 3)
	l.run(1, "user create anna --role admin")
	l.run(1, "topic create readings --partitions 3")
	l.run(1, "user certificate anna")
	l.file("ca.pem", l.run(1, "cluster ca"))
	produceWithCertificate := func() {
		t.Helper()
		for p := range 3 {
			_, err := l.client("", harness.Binary(t), "produce", "readings", "x", "--partition", fmt.Sprint(p), "--bootstrap", l.host(1), "--ca", "ca.pem", "--cert", "1/anna.pem")
			harness.Must(t, err)
		}
	}
	produceWithCertificate()

	start(2, "kafka-listen = \":9094\"\n")
	l.awaitReady(2)
	if policyMetadata(l.host(2)+":9094") == nil {
		t.Error("a changed port serves an anonymous client")
	}
	produceWithCertificate()
	start(2, "kafka-listen = \":9094\"\nanonymous = \"kafka\"\n")
	l.awaitReady(2)
	policyFails(t, "does not require authentication on all Kafka listeners")(l.try(1, "", "doctor"))
	harness.Must(t, policyMetadata(l.host(2)+":9094"))
	l.run(1, "security enable --yes")
	l.run(1, "security status")
	if policyMetadata(l.host(2)+":9094") == nil {
		t.Error("a changed port serves an anonymous client under the policy")
	}

	start(1, "[kafka]\nlisteners = \"PLAINTEXT://127.0.0.1:9091,SASL_SSL://:9093\"\n")
	l.awaitReady(1)
	if status := l.run(2, "cluster status"); !strings.Contains(status, l.host(1)+":9093") {
		t.Errorf("the status does not show the listener on the network:\n%s", status)
	}
	l.run(1, "user create sensor-7")
	l.run(1, "topic create spread --partitions 3")
	l.run(1, "acl allow sensor-7 write --topic spread")
	for m := 1; m <= 3; m++ { // the nodes' listeners have different names and ports now
		settings := l.kcatSettings(m, "sensor-7")
		for p := range 3 {
			_, err := l.client("x\n", "kcat", "-F", settings, "-P", "-t", "spread", "-p", fmt.Sprint(p), "-X", "message.timeout.ms=10000")
			harness.Must(t, err)
		}
		policyFails(t, "authorization failed")(l.client("x\n", "kcat", "-F", settings, "-P", "-t", "readings", "-p", "0"))
	}
}

// A cluster that lists its members in join keeps working when a node also gets secret-file. A node
// with a new disk then joins under a new ID.
func TestPolicyListedClusterWithSecretFile(t *testing.T) {
	c := startCluster(t, harness.Config{Nodes: 3})
	harness.Eventually(t, "invite", func() error { _, err := c.Nodes[0].TryCLI("", "cluster", "invite"); return err })
	secret := c.File("secret", c.CLI("cluster", "secret"))
	for _, n := range c.Nodes {
		n.Configure(fmt.Sprintf("secret-file = %q\n", secret))
		c.Stop(n)
		c.Start(n)
	}
	c.Stop(c.Nodes[2])
	harness.Must(t, os.RemoveAll(c.Nodes[2].Data()))
	c.Start(c.Nodes[2])
	if status, _ := c.Nodes[0].TryCLI("", "cluster", "status"); !strings.Contains(status, "node 4 joins") && !strings.Contains(status, "\n4 ") {
		t.Errorf("the node with the new disk is not node 4:\n%s", status)
	}
}

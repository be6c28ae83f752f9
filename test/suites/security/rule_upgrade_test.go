//go:build security

package security

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// ruleUpgrade is a cluster of the previous release, and the clients that it serves.
type ruleUpgrade struct {
	// secret forms the cluster from a join secret instead of a static list. Its clients log in as a
	// user who has no ACL, and MQTT clients do so without TLS.
	secret bool
	// setup runs on the previous release.
	setup []string
	// finding means that another machine has access without a login.
	finding bool
}

func TestRuleUpgradeOfAnOpenCluster(t *testing.T) { ruleUpgrade{finding: true}.run(t) }

func TestRuleUpgradeOfAnOpenClusterWithUsers(t *testing.T) {
	ruleUpgrade{setup: []string{"user create anna --role admin"}, finding: true}.run(t)
}

func TestRuleUpgradeOfAClusterWithLogins(t *testing.T) { ruleUpgrade{secret: true}.run(t) }

func TestRuleUpgradeOfASecuredCluster(t *testing.T) {
	ruleUpgrade{secret: true, setup: []string{
		"user create anna --role admin", "security enable --yes", "acl allow sensor write --topic readings", "acl allow sensor write --mqtt readings",
	}}.run(t)
}

func (u ruleUpgrade) secured() bool { return len(u.setup) > 1 }

func (u ruleUpgrade) run(t *testing.T) {
	l := newPolicyLAN(t, 3, func() []string {
		return []string{"TEST_CAIRN_BINARY_" + harness.PreviousRelease + "=" + harness.ReleasedBinary(t, harness.PreviousRelease)}
	})
	if l == nil {
		return
	}
	flags := []string{"--lan", "--mqtt-listen", ":1883", "--join", fmt.Sprintf("%s:9601,%s:9601,%s:9601", l.host(1), l.host(2), l.host(3))}
	if u.secret {
		flags = append(flags, "--expect", "3", "--secret-file", l.file("secret", l.run(1, "cluster secret new")))
	}
	for m := 1; m <= 3; m++ {
		l.start(m, harness.ReleasedBinary(t, harness.PreviousRelease), flags...)
	}
	l.awaitReady(1, 2, 3)
	setup := []string{"topic create readings --partitions 6 --replicas 3", "zk create /load"}
	if u.secret {
		setup = append(setup, "user create sensor", "user certificate sensor")
	}
	for _, line := range append(setup, u.setup...) {
		harness.Eventually(t, line, func() error { return l.tryReleased(1, line) })
	}
	loads := u.startLoads(t, l, "early")
	policyProgress(t, loads...)
	for m := 1; m <= 3; m++ {
		l.start(m, harness.Binary(t), flags...)
		l.awaitReady(m)
		policyProgress(t, loads...)
	}
	if !u.secured() {
		harness.Eventually(t, "the migration", func() error {
			out, err := l.try(2, "", "security status")
			return errors.Join(err, harness.Expect(strings.Contains(out, "Kept from before the upgrade"), "the status is\n%s", out))
		})
	}
	for m := 1; m <= 3; m++ { // the stored access also holds after a restart, and for new connections
		l.start(m, harness.Binary(t), flags...)
		l.awaitReady(m)
	}
	loads = append(loads, u.startLoads(t, l, "late")...)
	policyProgress(t, loads...)
	status := l.run(3, "security status --json")
	if strings.Contains(status, "access-inherited") != u.finding || strings.Contains(l.run(3, "user list --json"), `"user":"admin"`) {
		t.Errorf("want the finding: %v, and no generated admin:\n%s", u.finding, status)
	}
	u.checkLoads(t, l, loads)
}

// While other members delay the migration, a node keeps only the access of its first start.
func TestRuleUpgradeThatIsIncomplete(t *testing.T) {
	l := newPolicyLAN(t, 3, func() []string {
		return []string{"TEST_CAIRN_BINARY_" + harness.PreviousRelease + "=" + harness.ReleasedBinary(t, harness.PreviousRelease)}
	})
	if l == nil {
		return
	}
	flags := []string{"--http-listen", ":9600", "--join", fmt.Sprintf("%s:9601,%s:9601,%s:9601", l.host(1), l.host(2), l.host(3))}
	for m := 1; m <= 3; m++ {
		l.start(m, harness.ReleasedBinary(t, harness.PreviousRelease), flags...)
	}
	l.awaitReady(1, 2, 3)
	l.start(1, harness.Binary(t), flags...)
	l.awaitReady(1)
	harness.Eventually(t, "the node saves its access", func() error {
		_, err := os.Stat(filepath.Join(l.home(1), "cairn-data", "security.json"))
		return err
	})
	l.start(1, harness.Binary(t), append(flags, "--lan")...)
	l.awaitReady(1)
	if policyMetadata(l.host(1)+":9092") == nil || policyListZnodes(l.host(1)+":2181", nil) == nil {
		t.Error("a port that was opened after the node's upgrade serves anonymous clients")
	}
	_, err := l.client("", "curl", "-sf", "--noproxy", "*", "http://"+l.host(1)+":9600/metrics")
	harness.Must(t, err)
	out, _ := l.try(1, "", "doctor")
	if !strings.Contains(out, "once all nodes are online and run this release") || !strings.Contains(out, "can act as a node") {
		t.Errorf("doctor says\n%s", out)
	}
}

// tryReleased runs a command of the previous release on a machine.
func (l *policyLAN) tryReleased(m int, line string) error {
	_, err := l.client(harness.Password, l.on(m, append([]string{harness.ReleasedBinary(l.t, harness.PreviousRelease)}, strings.Fields(line)...)...)...)
	return err
}

// startLoads starts a Kafka, a ZooKeeper and an MQTT client, in this order.
func (u ruleUpgrade) startLoads(t *testing.T, l *policyLAN, name string) []*policyLoad {
	var kafka []kgo.Opt
	var certified *tls.Config
	scheme, options := "tcp", mqtt.NewClientOptions().SetClientID(name).SetMaxReconnectInterval(time.Second)
	if u.secret {
		ca, err := l.client("", "curl", "-sf", "--noproxy", "*", "http://"+l.host(1)+":9600/ca.pem")
		file := filepath.Join(l.home(1), "sensor.pem")
		pair, pairErr := tls.LoadX509KeyPair(file, file)
		harness.Must(t, err, pairErr)
		certified = harness.Trusting(t, ca)
		certified.Certificates = []tls.Certificate{pair}
		kafka = []kgo.Opt{kgo.DialTLSConfig(harness.Trusting(t, ca)), scramLogin("sensor")}
		options.SetUsername("sensor").SetPassword(harness.Password).SetTLSConfig(harness.Trusting(t, ca))
	}
	if u.secured() {
		scheme = "ssl"
	}
	var servers []string
	for m := 1; m <= 3; m++ {
		servers = append(servers, l.host(m)+":2181")
		options.AddBroker(scheme + "://" + l.host(m) + ":1883")
	}
	conn, err := policyZooKeeper(certified, servers...)
	harness.Must(t, err)
	znodes := startPolicyLoad(t, name+"-znode", func(_ context.Context, value string) error {
		_, err := conn.Create("/load/"+value, nil, 0, zk.WorldACL(zk.PermAll))
		return err
	})
	t.Cleanup(conn.Close)
	device := mqtt.NewClient(options)
	harness.Eventually(t, "the MQTT connection", func() error {
		connect := device.Connect()
		connect.Wait()
		return connect.Error()
	})
	t.Cleanup(func() { device.Disconnect(0) })
	messages := startPolicyLoad(t, name+"-message", func(_ context.Context, value string) error {
		sent := device.Publish("readings", 1, false, value)
		return errors.Join(harness.Expect(sent.WaitTimeout(5*time.Second), "no PUBACK"), sent.Error())
	})
	return []*policyLoad{policyProducer(t, l, name+"-record", kafka...), znodes, messages}
}

// checkLoads fails if a node has refused a client, or has lost a record or a znode.
func (u ruleUpgrade) checkLoads(t *testing.T, l *policyLAN, loads []*policyLoad) {
	for _, load := range loads {
		load.stop()
	}
	stored := map[string]int{}
	for _, value := range strings.Fields(l.run(1, "consume readings --to-end") + l.run(1, "zk ls /load")) {
		stored[value]++
	}
	for i, load := range loads {
		t.Logf("%d writes were acknowledged, up to %s", load.count(), load.acknowledged[load.count()-1])
		if i%3 == 0 {
			harness.Must(t, load.failure)
		}
		for _, value := range load.acknowledged {
			if i%3 != 2 && stored[value] != 1 {
				t.Fatalf("%s was acknowledged, and is stored %d times", value, stored[value])
			}
		}
	}
	for m := 1; m <= 3; m++ {
		log, err := os.ReadFile(filepath.Join(l.home(m), "cairn.log"))
		harness.Must(t, err)
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, "another machine needs") || strings.Contains(line, " denied") || strings.Contains(line, "login refused") {
				t.Errorf("node %d has refused a client: %s", m, line)
			}
		}
	}
}

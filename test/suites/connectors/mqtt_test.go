//go:build connectors

package connectors

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
	"cairn/test/nodes/process"
)

// mosquitto is a real MQTT broker with an unlimited queue.
type mosquitto struct {
	t                  *testing.T
	dir, address, port string
	process            *process.Process
}

// startMosquitto starts a broker with an anonymous listener. The extra lines follow that listener's.
func startMosquitto(t *testing.T, extra string) *mosquitto {
	harness.Need(t, "/usr/sbin/mosquitto", "mosquitto")
	harness.Need(t, "mosquitto_pub", "mosquitto-clients")
	m := &mosquitto{t: t, dir: t.TempDir(), address: harness.Address(t)}
	_, m.port, _ = net.SplitHostPort(m.address)
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(m.dir, "conf"), fmt.Sprintf("per_listener_settings true\nuser %s\nmax_queued_messages 0\nlog_type all\nlog_dest file %s/trace\n"+
		"listener %s 127.0.0.1\nallow_anonymous true\n%s\n", me.Username, m.dir, m.port, extra))
	m.start()
	return m
}

func (m *mosquitto) start() {
	m.process = harness.Spawn(m.t, "/usr/sbin/mosquitto", "-c", filepath.Join(m.dir, "conf"))
	awaitPort(m.t, m.address)
}

func (m *mosquitto) url() string { return "url=mqtt://" + m.address }

// awaitTrace waits until the broker has logged a text the given number of times.
func (m *mosquitto) awaitTrace(text string, times int) {
	m.t.Helper()
	harness.Eventually(m.t, "Mosquitto's log", func() error {
		if log, _ := os.ReadFile(filepath.Join(m.dir, "trace")); strings.Count(string(log), text) < times {
			return fmt.Errorf("it has %q fewer than %d times", text, times)
		}
		return nil
	})
}

func (m *mosquitto) publish(input string, args ...string) {
	m.t.Helper()
	c := exec.Command("mosquitto_pub", append([]string{"-h", "127.0.0.1", "-p", m.port, "-q", "1"}, args...)...)
	c.Stdin = strings.NewReader(input)
	if out, err := c.CombinedOutput(); err != nil {
		m.t.Errorf("mosquitto_pub: %v\n%s", err, out)
	}
}

// subscribe starts mosquitto_sub, and returns a function that reads the lines that it has printed.
func (m *mosquitto) subscribe(filter, format string) func() []string {
	file := harness.File(m.t, "messages", "")
	harness.Spawn(m.t, "sh", "-c", `exec "$@" >"$0" 2>&1`, file,
		"mosquitto_sub", "-h", "127.0.0.1", "-p", m.port, "-V", "5", "-i", "reader", "-q", "1", "-t", filter, "-F", format)
	m.awaitTrace("Sending SUBACK to reader", 1)
	return func() []string {
		out, _ := os.ReadFile(file)
		lines := strings.Split(string(out), "\n")
		return lines[:len(lines)-1]
	}
}

func awaitLines(t *testing.T, read func() []string, want ...string) {
	t.Helper()
	harness.Eventually(t, "the subscriber's messages", func() error {
		if got := read(); !slices.Equal(got, want) {
			return fmt.Errorf("got %.500q, want %q", got, want)
		}
		return nil
	})
}

func (n *node) awaitConnectorStatus(name string, texts ...string) {
	n.t.Helper()
	harness.Eventually(n.t, "the status of "+name, func() error {
		out, err := n.TryCLI("", "connect", "status", name, "--json")
		if err != nil { // a new node creates its default connector just after it is ready
			return err
		}
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%q is not in %s", text, out)
			}
		}
		return nil
	})
}

func (n *node) produceAll(records ...*kgo.Record) {
	n.t.Helper()
	client := n.Cluster.Kafka(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))
	defer client.Close()
	if err := client.ProduceSync(n.t.Context(), records...).FirstErr(); err != nil {
		n.t.Fatal(err)
	}
}

// inSequence returns how many of the numbers from 0 on have arrived. Repetitions are allowed, but a
// number may not arrive before all smaller ones.
func inSequence(t *testing.T, values []string) (next int) {
	t.Helper()
	for _, value := range values {
		switch n, err := strconv.Atoi(value); {
		case err != nil || n > next:
			t.Fatalf("%q has arrived before %d", value, next)
		case n == next:
			next++
		}
	}
	return next
}

func decimals(from, to int) (values []string) {
	for i := from; i < to; i++ {
		values = append(values, strconv.Itoa(i))
	}
	return values
}

func recordsWith(topic string, values []string) (all []*kgo.Record) {
	for _, v := range values {
		all = append(all, &kgo.Record{Topic: topic, Value: []byte(v)})
	}
	return all
}

func recordValues(all []*kgo.Record) (values []string) {
	for _, r := range all {
		values = append(values, string(r.Value))
	}
	return values
}

func eachMQTTVersion(t *testing.T, test func(t *testing.T, version string)) {
	for _, version := range []string{"3.1.1", "5"} {
		t.Run(version, func(t *testing.T) { test(t, "mqtt.version="+version) })
	}
}

// Each round queues messages while cairn is down, and kills cairn as soon as it has stored some.
func TestMQTTSourceThroughKills(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		const rounds, each = 4, 4000
		m, n := startMosquitto(t, ""), startNode(t, "")
		n.CLI("topic", "create", "in", "--partitions", "1")
		n.CLI("connect", "create", "plant", "--type", "mqtt-source", m.url(), version, "mqtt.topics=plant/#", "topic=in")
		n.awaitConnectorStatus("plant", `"connected":true`)
		n.Cluster.Kill()
		stored := 0
		for round := range rounds {
			m.publish(strings.Join(decimals(round*each, (round+1)*each), "\n")+"\n", "-t", "plant/1", "-l")
			n.Cluster.Start()
			stored = len(n.await("in", func(all []*kgo.Record) bool { return len(all) > stored+each/4 }))
			n.Cluster.Kill()
			t.Logf("killed after at least %d records, of %d messages", stored, (round+1)*each)
		}
		n.Cluster.Start()
		all := n.await("in", func(all []*kgo.Record) bool { return inSequence(t, recordValues(all)) == rounds*each })
		t.Logf("%d messages gave %d records", rounds*each, len(all))
	})
}

func TestMQTTSinkThroughKills(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		const rounds, each = 4, 4000
		m, n := startMosquitto(t, ""), startNode(t, "")
		read := m.subscribe("out", "%p")
		awaitCount := func(want int) {
			harness.Promptly(t, 50*time.Millisecond, "the messages", func() error {
				if got := inSequence(t, read()); got < want {
					return fmt.Errorf("%d of %d have arrived", got, want)
				}
				return nil
			})
		}
		n.CLI("topic", "create", "out", "--partitions", "1")
		n.CLI("connect", "create", "devices", "--type", "mqtt-sink", m.url(), version, "topics=out")
		for round := range rounds {
			n.produceAll(recordsWith("out", decimals(round*each, (round+1)*each))...)
			awaitCount(round*each + 1)
			n.Cluster.Kill()
			t.Logf("killed after %d of %d records", inSequence(t, read()), (round+1)*each)
			n.Cluster.Start()
		}
		awaitCount(rounds * each)
		t.Logf("%d records gave %d messages", rounds*each, len(read()))
		n.awaitConnectorStatus("devices", `"backlog_records":0`)
	})
}

func TestMQTTSourceStoresAwkwardMessages(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		m, n := startMosquitto(t, ""), startNode(t, "")
		m.publish("", "-t", "a/retained", "-r", "-m", "kept")
		n.CLI("topic", "create", "in", "--partitions", "1")
		n.CLI("connect", "create", "c", "--type", "mqtt-source", m.url(), version, "mqtt.topics=a/#,b/#", "topic=in")
		n.awaitConnectorStatus("c", `"connected":true`)
		m.publish("\xff\x00\xfe", "-t", "a/größe", "-s", "-V", "5", "-D", "publish", "user-property", "unit", "mm")
		m.publish("", "-t", "a/empty", "-n")
		m.publish(strings.Repeat("x", 1500_000), "-t", "a/large", "-s")
		m.publish(strings.Repeat("y", 20<<20), "-t", "a/huge", "-s")
		m.publish("", "-t", "b/1", "-m", "before")
		n.await("in", func(all []*kgo.Record) bool { return len(all) == 4 })
		n.CLI("connect", "update", "c", "mqtt.topics=a/#")
		m.awaitTrace("Sending UNSUBACK", 1)
		m.publish("", "-t", "b/1", "-m", "unsubscribed")
		m.publish("", "-t", "a/1", "-m", "last")
		all := n.await("in", func(all []*kgo.Record) bool { return slices.Contains(recordValues(all), "last") })
		if got, want := slices.Compact(recordValues(all)), []string{"kept", "\xff\x00\xfe", "", "before", "last"}; !slices.Equal(got, want) {
			t.Fatalf("the values are %.100q, want %q", got, want)
		}
		if header(all[0], "mqtt.retain") != "true" || string(all[1].Key) != "a/größe" || all[2].Value == nil || (header(all[1], "unit") == "mm") != (version == "mqtt.version=5") {
			t.Errorf("the records are %+v, %+v and %+v", all[0], all[1], all[2])
		}
		letters := n.records("_dead_letters")
		whole := strings.Repeat("x", 1500_000) + strings.Repeat("y", 20<<20) // the second one is in parts
		if strings.Join(recordValues(letters), "") != whole || string(letters[1].Key) != "a/huge" {
			t.Errorf("the dead letters are %.20q", recordValues(letters))
		}
		n.awaitConnectorStatus("c", `"retries":0`)
	})
}

func TestMQTTSinkSurvivesAwkwardRecordsAndAnOutage(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		m, n := startMosquitto(t, "max_packet_size 5000"), startNode(t, "")
		read := m.subscribe("#", "%t %x")
		n.CLI("topic", "create", "out", "--partitions", "1")
		record := func(key, value string) *kgo.Record {
			return &kgo.Record{Topic: "out", Key: []byte(key), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "binary", Value: []byte{0, 0xff}}}}
		}
		n.produceAll(record("a", "\xff\x00"), record("", "1"), record("a/#", "2"), record("\xff", "3"), record("$SYS/x", "4"), record("a\n", "5"),
			record("large", strings.Repeat("x", 6000)), record("b", "z"))
		args := []string{"connect", "create", "c", "--type", "mqtt-sink", m.url(), version, "topics=out", "mqtt.topic={key}"}
		if version != "mqtt.version=5" {
			args = append(args, "max.message.bytes=4000")
		}
		n.CLI(args...)
		awaitLines(t, read, "a ff00", "b 7a")
		n.awaitConnectorStatus("c", `"dead_letters":6`)
		n.awaitConnectorStatus("c", `"records":2,`, `"repeated":0`, `"retries":0`)

		m.process.Forget()
		n.produceAll(record("c", "y"))
		n.awaitConnectorStatus("c", `"connected":false`)
		n.awaitConnectorStatus("c", `"backlog_records":1,`)
		m.start()
		n.awaitConnectorStatus("c", `"records":3`)
	})
}

func TestMQTTSourceAndSinkDoNotLoop(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		m, n := startMosquitto(t, ""), startNode(t, "")
		n.CLI("topic", "create", "both", "--partitions", "1")
		n.CLI("connect", "create", "in", "--type", "mqtt-source", m.url(), version, "mqtt.topics=#", "topic=both")
		n.awaitConnectorStatus("in", `"connected":true`)
		n.CLI("connect", "create", "out", "--type", "mqtt-sink", m.url(), version, "topics=both", "relay="+strconv.FormatBool(version == "mqtt.version=5"))
		n.produceAll(recordsWith("both", []string{"once"})...)
		n.awaitConnectorStatus("out", `"skipped_records":1`)
		if got := recordValues(n.records("both")); len(got) != 2 {
			t.Errorf("the topic has %q, want the record and one echo", got)
		}
	})
}

// writeLoopbackCertificate writes a self-signed certificate for a server or a client, and its key.
func writeLoopbackCertificate(t *testing.T, certificateFile, keyFile string) {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	write(t, certificateFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})))
	write(t, keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}

func TestMQTTWithTLSAndPassword(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		harness.Need(t, "mosquitto_passwd", "mosquitto")
		dir, secure := t.TempDir(), harness.Address(t)
		certificate, key, passwords := filepath.Join(dir, "certificate"), filepath.Join(dir, "key"), filepath.Join(dir, "passwords")
		writeLoopbackCertificate(t, certificate, key)
		harness.Output(t, "", "mosquitto_passwd", "-c", "-b", passwords, "cairn", "s3cret-right")
		_, port, _ := net.SplitHostPort(secure)
		m := startMosquitto(t, fmt.Sprintf("listener %s 127.0.0.1\npassword_file %s\ncafile %s\ncertfile %[3]s\nkeyfile %s\nrequire_certificate true", port, passwords, certificate, key))
		n := startNode(t, "")
		base := []string{"c", "--type", "mqtt-source", "url=mqtts://" + secure, version, "mqtt.topics=a", "topic=in", "username=cairn"}
		files := []string{"--from-file", "ssl.truststore.certificates=" + certificate, "--from-file", "ssl.keystore.certificate.chain=" + certificate, "--from-file", "ssl.keystore.key=" + key}
		if out, err := n.TryCLI("", slices.Concat([]string{"connect", "test"}, base)...); err == nil || !strings.Contains(out+harness.Stderr(err), "ssl.truststore") {
			t.Errorf("without the CA: %s%v", out, err)
		}
		n.CLI(slices.Concat([]string{"connect", "create"}, base, files, []string{"password=s3cret-wrong"})...)
		n.awaitConnectorStatus("c", "refused the connection")
		n.CLI("connect", "update", "c", "password=s3cret-right")
		n.awaitConnectorStatus("c", `"connected":true`)
		shown := n.printed("connect", "test", "c") + n.printed("connect", "config", "c") + n.printed("connect", "status")
		m.publish("", "-t", "a", "-m", "secure")
		n.await("in", func(all []*kgo.Record) bool { return len(all) == 1 })
		log, _ := os.ReadFile(n.Log)
		if shown += string(log); strings.Contains(shown, "s3cret") || strings.Contains(shown, "PRIVATE KEY") {
			t.Errorf("a secret is visible:\n%s", shown)
		}
	})
}

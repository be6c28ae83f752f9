//go:build connectors

package connectors

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
	"cairn/test/nodes/process"
)

func needRsyslog(t testing.TB, modules ...string) {
	harness.Need(t, "/usr/sbin/rsyslogd", "rsyslog")
	arch := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
	for _, m := range modules {
		debian := map[string]string{"omrelp": "rsyslog-relp", "lmnsd_gtls": "rsyslog-gnutls", "omkafka": "rsyslog-kafka"}[m]
		harness.Need(t, "/usr/lib/"+arch+"-linux-gnu/rsyslog/"+m+".so", debian)
	}
}

// startRsyslog runs an rsyslog that passes what it receives on a TCP port to the given actions.
func startRsyslog(t testing.TB, global, actions string) (p *process.Process, address string) {
	dir, address := t.TempDir(), harness.Address(t)
	host, port, _ := net.SplitHostPort(address)
	config := filepath.Join(dir, "rsyslog.conf")
	write(t, config, fmt.Sprintf(`global(workDirectory=%q %s)
module(load="imptcp")
input(type="imptcp" address=%q port=%q ruleset="forward")
%s
`, dir, global, host, port, actions))
	p = harness.Spawn(t, "/usr/sbin/rsyslogd", "-n", "-f", config, "-i", filepath.Join(dir, "pid"))
	awaitPort(t, address)
	return p, address
}

func dial(t testing.TB, network, address string) net.Conn {
	c, err := net.Dial(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// numbered returns the messages with the numbers from and up to, but not including, to.
func numbered(from, to int) []byte {
	var b []byte
	for i := from; i < to; i++ {
		b = fmt.Appendf(b, "<36>Mar 14 08:00:01 press-3 sshd[812]: Failed password for invalid user admin from 192.0.2.%d port %d ssh2 #%d\n", i%251, 1024+i*7%60000, i)
	}
	return b
}

func numberOf(r *kgo.Record) int {
	n, err := strconv.Atoi(string(bytes.TrimSpace(r.Value[bytes.LastIndexByte(r.Value, '#')+1:])))
	if err != nil {
		return -1
	}
	return n
}

// hasNumber is satisfied by the record with a number.
func hasNumber(n int) func([]*kgo.Record) bool {
	seen := 0
	return func(all []*kgo.Record) bool {
		for ; seen < len(all); seen++ {
			if numberOf(all[seen]) == n {
				return true
			}
		}
		return false
	}
}

// checkNumbers checks that the numbers below total first occur in order, and returns the repeats.
func checkNumbers(t *testing.T, all []*kgo.Record, total int) (repeats int) {
	t.Helper()
	next := 0
	for _, r := range all {
		if n := numberOf(r); n == next {
			next++
		} else if n > next || n < 0 {
			t.Fatalf("offset %d has %q, want number %d", r.Offset, r.Value, next)
		}
	}
	if next != total {
		t.Fatalf("%d of %d entries have arrived", next, total)
	}
	return len(all) - total
}

func syslogNode(t testing.TB, settings string) (n *node, host, port string) {
	address := harness.Address(t)
	n = startNode(t, fmt.Sprintf("[connector.in]\ntype = \"syslog\"\nlisten = %q\ntopic = \"logs\"\n%s", address, settings))
	awaitPort(t, address)
	host, port, _ = net.SplitHostPort(address)
	return n, host, port
}

func TestRELPLosesNothingThroughKills(t *testing.T) {
	needRsyslog(t, "omrelp")
	n, host, port := syslogNode(t, "")
	_, address := startRsyslog(t, "", fmt.Sprintf(`module(load="omrelp")
ruleset(name="forward" queue.type="linkedList" queue.size="100000") {
	action(type="omrelp" target=%q port=%q action.resumeRetryCount="-1" action.resumeInterval="1")
}`, host, port))
	const kills, each = 4, 4000
	sender := dial(t, "tcp", address)
	for i := range kills {
		sender.Write(numbered(i*each, (i+1)*each))
		n.await("logs", hasNumber(i*each+each/4)) // most of them are still in flight
		n.Cluster.Kill()
		n.Cluster.Start()
	}
	all := n.await("logs", hasNumber(kills*each-1))
	t.Logf("%d messages were repeated", checkNumbers(t, all, kills*each))
	if r := all[0]; string(r.Key) != "press-3" || header(r, "severity") != "warning" || header(r, "app") != "sshd" || header(r, "pid") != "812" {
		t.Errorf("%q has the headers %s", r.Value, r.Headers)
	}
}

// TestRsyslogOverEachProtocol also restarts the node. What is in flight is then lost except with RELP,
// so only the messages that follow the reconnection are checked.
func TestRsyslogOverEachProtocol(t *testing.T) {
	needRsyslog(t, "omrelp", "lmnsd_gtls")
	harness.Need(t, "openssl", "openssl")
	dir := t.TempDir()
	certificate, key := filepath.Join(dir, "certificate.pem"), filepath.Join(dir, "key.pem")
	harness.Output(t, "", "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=edge.test",
		"-addext", "subjectAltName=DNS:edge.test", "-keyout", key, "-out", certificate)
	both := filepath.Join(dir, "both.pem")
	write(t, both, harness.Output(t, "", "cat", key, certificate))
	n, host, port := syslogNode(t, fmt.Sprintf("protocols = \"udp,tcp,tls,relp-tls\"\n\"ssl.keystore.location\" = %q\n\"ssl.truststore.location\" = %q\n\"ssl.client.auth\" = \"required\"\n", both, certificate))
	actions := map[string]string{
		"udp":     `type="omfwd" protocol="udp"`,
		"tcp":     `type="omfwd" protocol="tcp"`,
		"counted": `type="omfwd" protocol="tcp" TCP_Framing="octet-counted" template="RSYSLOG_SyslogProtocol23Format"`,
		"tls":     `type="omfwd" protocol="tcp" StreamDriver="gtls" StreamDriverMode="1" StreamDriverAuthMode="x509/name" StreamDriverPermittedPeers="edge.test"`,
		"relp":    fmt.Sprintf(`type="omrelp" tls="on" tls.authMode="name" tls.permittedPeer="edge.test" tls.caCert=%q tls.myCert=%[1]q tls.myPrivKey=%q`, certificate, key),
	}
	rules := "module(load=\"omrelp\")\nruleset(name=\"forward\") {\n"
	for name, action := range actions {
		rules += fmt.Sprintf("if $hostname == %q then action(%s target=%q port=%q queue.type=\"linkedList\" action.resumeRetryCount=\"-1\" action.resumeInterval=\"1\")\n", name, action, host, port)
	}
	_, address := startRsyslog(t, fmt.Sprintf("defaultNetstreamDriverCAFile=%q defaultNetstreamDriverCertFile=%[1]q defaultNetstreamDriverKeyFile=%q", certificate, key), rules+"}")
	sender := dial(t, "tcp", address)
	for _, round := range []string{"before", "after"} {
		for name := range actions {
			harness.Eventually(t, "a message over "+name, func() error {
				fmt.Fprintf(sender, "<11>Mar 14 08:00:01 %s pump[7]: %s the kill\n", name, round)
				out, err := n.TryCLI("", "logs", "logs", "--host", name, "--severity", "err", "--grep", round)
				if err == nil && !strings.Contains(out, name+" err pump[7]: "+round) && !strings.Contains(out, name+" err pump[7]:  "+round) {
					err = fmt.Errorf("cairn logs prints %q", out)
				}
				return err
			})
		}
		n.Cluster.Kill()
		n.Cluster.Start()
	}
}

func TestLoggerAndBadInput(t *testing.T) {
	harness.Need(t, "logger", "bsdutils")
	n, host, port := syslogNode(t, "")
	variants := []string{"--udp", "--udp --rfc3164", "--tcp", "--tcp --rfc3164", "--tcp --octet-count", `--tcp --sd-id=pump@1 --sd-param=valve="3" --msgid=M1`}
	for _, flags := range variants {
		harness.Output(t, "", append(append([]string{"logger", "--server", host, "--port", port, "--tag=pump", "--priority=local3.err", "--id=7"}, strings.Fields(flags)...), "--", "zu heiß "+flags)...)
	}
	hostname, _ := os.Hostname()
	for _, r := range n.await("logs", func(all []*kgo.Record) bool { return len(all) == len(variants) }) {
		start, _ := strconv.Atoi(header(r, "text.start"))
		if got := fmt.Sprint(header(r, "severity"), " ", header(r, "facility"), " ", header(r, "app"), " ", header(r, "pid")); got != "err local3 pump 7" ||
			!strings.HasPrefix(hostname, header(r, "host")) || !bytes.HasPrefix(r.Value[start:], []byte("zu heiß --")) ||
			bytes.Contains(r.Value, []byte("--sd-id")) && header(r, "sd.pump@1.valve") != "3" {
			t.Errorf("%q has the headers %s", r.Value, r.Headers)
		}
	}

	address := net.JoinHostPort(host, port)
	huge, garbage := "<13>"+strings.Repeat("\xfe0123456789", 300_000), "<999>\xff\x00\x1b[2J"
	for _, stream := range []string{huge + "\n", fmt.Sprint(len(huge), " ", huge), fmt.Sprintf("1 open 0\n2 syslog %d %s\n3 close 0\n", len(huge), huge), garbage, "1 open 0\n2 syslog 1 too long\n"} {
		c := dial(t, "tcp", address)
		io.WriteString(c, stream)
		c.(*net.TCPConn).CloseWrite()
		io.ReadAll(c) // the node closes the connection once it has read everything
	}
	io.WriteString(dial(t, "udp", address), garbage)
	want := strings.Repeat(huge, 3) + garbage + garbage
	n.await("logs", func(all []*kgo.Record) bool {
		var got []byte
		for _, r := range all {
			if string(r.Key) == host {
				got = append(got, r.Value...)
			}
		}
		return string(got) == want
	})
	if letters := n.records("_dead_letters"); len(letters) != 1 || string(letters[0].Value) != "2 syslog 1 too long\n" {
		t.Errorf("%d dead letters", len(letters))
	}
	if log, _ := os.ReadFile(n.Log); bytes.Count(log, []byte("connector has started")) != 1 {
		t.Error("the task has restarted")
	}
}

// cpuTicks returns the user and system time of processes.
func cpuTicks(t testing.TB, pids ...int) (ticks int) {
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			t.Fatal(err)
		}
		for _, field := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')'):]))[12:14] {
			n, _ := strconv.Atoi(field)
			ticks += n
		}
	}
	return ticks
}

// BenchmarkSyslogCPU sends the same messages to the connector, and to rsyslog with omkafka in front of
// a second node, in turns. Both sides gather for 20 ms, compress with Snappy, and use acks=all.
func BenchmarkSyslogCPU(b *testing.B) {
	needRsyslog(b, "omkafka")
	direct, host, port := syslogNode(b, "")
	broker := startNode(b, "")
	broker.CLI("topic", "create", "logs")
	rsyslog, address := startRsyslog(b, "", fmt.Sprintf(`module(load="omkafka")
template(name="raw" type="string" string="%%rawmsg%%")
ruleset(name="forward" queue.type="fixedArray" queue.size="1000000" queue.dequeueBatchSize="1024") {
	action(type="omkafka" broker=[%q] topic="logs" template="raw"
		confParam=["linger.ms=20", "compression.codec=snappy", "queue.buffering.max.messages=1000000"] topicConfParam=["acks=all"])
}`, broker.Kafka))
	sides := []struct {
		name   string
		sender net.Conn
		client *kgo.Client
		pids   []int
		ticks  int
	}{
		{"connector", dial(b, "tcp", net.JoinHostPort(host, port)), direct.Cluster.Kafka(), []int{direct.PID()}, 0},
		{"rsyslog", dial(b, "tcp", address), broker.Cluster.Kafka(), []int{rsyslog.PID(), broker.PID()}, 0},
	}
	const each = 200_000
	messages, rounds := numbered(0, each), 0
	round := func() {
		rounds++
		for i := range sides {
			s := &sides[i]
			before := cpuTicks(b, s.pids...)
			s.sender.Write(messages)
			harness.Promptly(b, 50*time.Millisecond, s.name, func() error {
				if n := count(s.client, "logs"); n != rounds*each {
					return fmt.Errorf("%d of %d records", n, rounds*each)
				}
				return nil
			})
			if rounds > 1 { // the first one warms up
				s.ticks += cpuTicks(b, s.pids...) - before
			}
		}
	}
	for round(); b.Loop(); {
		round()
	}
	for _, s := range sides {
		b.ReportMetric(float64(s.ticks)*1e4/float64((rounds-1)*each), s.name+"-µs/message") // a tick is 10 ms
	}
	b.ReportMetric(float64(sides[0].ticks)/float64(sides[1].ticks), "ratio")
}

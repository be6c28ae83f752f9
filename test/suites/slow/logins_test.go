//go:build slow

package slow

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/test/harness"
)

const (
	stormCPUPercent = 5
	stormWindow     = 10 * time.Second // over which a rate of logins is measured
	stormTimeout    = 15 * time.Minute
)

func TestSilentConnectionsLeaveDescriptorsForClients(t *testing.T) {
	const descriptors = 256
	c := harness.StartCluster(t, harness.Config{Secure: true, Descriptors: descriptors})
	n := c.Nodes[0]
	for _, address := range []string{n.Kafka, n.ZooKeeper, n.HTTP} {
		for range descriptors {
			silent, err := net.Dial("tcp", address)
			harness.Must(t, err)
			t.Cleanup(func() { _ = silent.Close() })
		}
		client, err := tls.Dial("tcp", address, c.TLS)
		harness.Must(t, err)
		_ = client.Close()
	}
}

// BenchmarkLoginStorm connects many devices at once to three nodes with 5 % of a core each. It fails on
// an election, an expired session or a device that does not get in. It reports:
//
//   - took/need: the storm's duration, relative to the CPU time of its logins at that share;
//   - worst/best: the lowest rate of completed logins, relative to the highest;
//   - produce-s, zookeeper-s and probe-s: the longest request of a connected producer, of a ZooKeeper
//     session, and of a health probe that opens a new HTTPS connection each time.
func BenchmarkLoginStorm(b *testing.B) {
	for _, devices := range []int{1500, 5000} {
		b.Run(strconv.Itoa(devices), func(b *testing.B) { runLoginStorm(b, devices) })
	}
}

func runLoginStorm(b *testing.B, devices int) {
	c := harness.StartCluster(b, harness.Config{Nodes: 3, Secure: true, Cgroup: true, Flags: []string{"--memory", "256MiB"}})
	bystanders := stormBystanders(b, c)
	cost := loginCost(b, c)
	before := stormDisruptions(b, c)
	for _, n := range c.Nodes {
		n.LimitCPU(stormCPUPercent)
	}
	var over atomic.Bool
	var watching sync.WaitGroup
	var mu sync.Mutex // protects b's metrics
	for unit, request := range bystanders {
		watching.Go(func() {
			var longest time.Duration
			for pace := time.Tick(2 * time.Second); !over.Load(); <-pace {
				began := time.Now()
				if err := request(); err != nil {
					b.Errorf("%s: %v", unit, err)
				}
				longest = max(longest, time.Since(began))
			}
			mu.Lock()
			defer mu.Unlock()
			b.ReportMetric(longest.Seconds(), unit)
		})
	}
	used := loginCPUTime(c)
	served := logInAtOnce(b, c, devices)
	used = loginCPUTime(c) - used
	over.Store(true)
	watching.Wait()
	for _, n := range c.Nodes {
		n.LimitCPU(0)
	}
	if after := stormDisruptions(b, c); !slices.Equal(before, after) {
		b.Errorf("before the storm: %q\nafter it: %q", before, after)
	}
	took, need := served[devices-1], cost*time.Duration(devices/len(c.Nodes))*100/stormCPUPercent
	windows := make([]int, took/stormWindow+1)
	for _, at := range served {
		windows[at/stormWindow]++
	}
	b.Logf("CPU time per login: %v alone, %v in the storm; logins per %v: %v", cost, used/time.Duration(devices), stormWindow, windows)
	// Towards the end, some nodes have no devices left.
	if busy := windows[:served[devices*9/10]/stormWindow]; len(busy) > 0 {
		b.ReportMetric(float64(slices.Min(busy))/float64(slices.Max(windows)), "worst/best")
	}
	b.ReportMetric(float64(took), "ns/op")
	b.ReportMetric(float64(took)/float64(need), "took/need")
}

// logInAtOnce returns the sorted times after which the devices have had their first Metadata response.
// They stay connected.
func logInAtOnce(b *testing.B, c *harness.Cluster, devices int) []time.Duration {
	ctx, cancel := context.WithTimeout(b.Context(), stormTimeout)
	defer cancel()
	served, began := make([]time.Duration, devices), time.Now()
	var group sync.WaitGroup
	for i := range devices {
		group.Go(func() {
			if client := logInDevice(ctx, b, c, i); client != nil {
				b.Cleanup(client.Close)
			}
			served[i] = time.Since(began)
		})
	}
	group.Wait()
	slices.Sort(served)
	return served
}

// logInDevice returns a client with franz-go's default timeouts once a node has served it.
func logInDevice(ctx context.Context, b *testing.B, c *harness.Cluster, i int) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Nodes[i%len(c.Nodes)].Kafka), kgo.DialTLSConfig(c.TLS), kgo.DisableClientMetrics(),
		kgo.ConnIdleTimeout(stormTimeout), kgo.SASL(scram.Auth{User: harness.Admin, Pass: harness.Password}.AsSha256Mechanism()))
	if err != nil {
		b.Error(err)
		return nil
	}
	for err := client.Ping(ctx); err != nil; err = client.Ping(ctx) {
		if ctx.Err() != nil {
			b.Errorf("device %d: %v", i, err)
			break
		}
		time.Sleep(250 * time.Millisecond) // franz-go's shortest backoff
	}
	return client
}

// logInRepeatedly has each of several devices log in and disconnect a number of times.
func logInRepeatedly(b *testing.B, c *harness.Cluster, devices, times int) {
	ctx := harness.Context(b)
	var group sync.WaitGroup
	for range devices {
		group.Go(func() {
			for i := range times {
				if client := logInDevice(ctx, b, c, i); client != nil {
					client.Close()
				}
			}
		})
	}
	group.Wait()
}

// loginCost returns the CPU time that a node without a limit needs for a login that does not wait.
func loginCost(b *testing.B, c *harness.Cluster) time.Duration {
	const logins = 600
	before := loginCPUTime(c)
	logInRepeatedly(b, c, 1, logins)
	return (loginCPUTime(c) - before) / logins
}

func loginCPUTime(c *harness.Cluster) (sum time.Duration) {
	for _, n := range c.Nodes {
		sum += n.CPUTime()
	}
	return sum
}

// stormBystanders connects the clients that a storm must not disturb, and returns a request of each.
func stormBystanders(b *testing.B, c *harness.Cluster) map[string]func() error {
	c.CLI("topic", "create", "readings", "--partitions", "1")
	producer := c.Kafka(kgo.DefaultProduceTopic("readings"))
	pem := []byte(c.CLI("user", "certificate", harness.Admin, "--to", "-"))
	certificate, err := tls.X509KeyPair(pem, pem)
	harness.Must(b, err)
	certified := c.TLS.Clone()
	certified.Certificates = []tls.Certificate{certificate}
	session, _, err := zk.Connect([]string{c.Nodes[0].ZooKeeper}, 10*time.Second, zk.WithLogInfo(false),
		zk.WithDialer(func(network, address string, _ time.Duration) (net.Conn, error) {
			return tls.Dial(network, address, certified)
		}))
	harness.Must(b, err)
	b.Cleanup(session.Close)
	_, err = session.Create("/lock", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	harness.Must(b, err)
	requests := map[string]func() error{
		"produce-s":   func() error { return producer.ProduceSync(harness.Context(b), kgo.StringRecord("21.5")).FirstErr() },
		"zookeeper-s": func() error { _, err := session.Set("/lock", nil, -1); return err },
		"probe-s":     func() error { _, err := getDuringStorm(c, c.Nodes[1], "/readyz"); return err },
	}
	for name, request := range requests {
		harness.Eventually(b, name, request)
	}
	return requests
}

// stormDisruptions returns the nodes' metrics that count elections and expired sessions.
func stormDisruptions(b *testing.B, c *harness.Cluster) (lines []string) {
	for _, n := range c.Nodes {
		metrics, err := getDuringStorm(c, n, "/metrics")
		harness.Must(b, err)
		for _, name := range []string{"looking_count", "cairn_leader_elections_total", "stale_sessions_expired"} {
			_, rest, found := strings.Cut(metrics, "\n"+name+" ")
			if !found {
				b.Fatalf("node %d has no metric %s", n.ID, name)
			}
			value, _, _ := strings.Cut(rest, "\n")
			lines = append(lines, name+" "+value)
		}
	}
	return lines
}

func getDuringStorm(c *harness.Cluster, n *harness.Node, path string) (string, error) {
	client := http.Client{Timeout: harness.Timeout, Transport: &http.Transport{TLSClientConfig: c.TLS, DisableKeepAlives: true}}
	response, err := client.Get("https://" + harness.Admin + ":" + harness.Password + "@" + n.HTTP + path)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET %s: %s: %s", path, response.Status, body)
	}
	return string(body), err
}

// BenchmarkLoginRate compares a node without a CPU limit with the baseline, in alternating rounds. The
// clients share the machine and dilute a difference in the rate, so it compares CPU time too.
func BenchmarkLoginRate(b *testing.B) {
	const rounds, logins = 20, 192
	var clusters [2]*harness.Cluster
	for i, binary := range []string{harness.Binary(b), harness.ReleasedBinary(b, baseline)} {
		clusters[i] = harness.StartCluster(b, harness.Config{Name: strconv.Itoa(i), Binary: binary, Secure: true, Cgroup: true})
	}
	for _, devices := range []int{1, 64} {
		var took, used [2]time.Duration
		for round := range 2 * rounds {
			i := (round + round/2) % 2
			began, before := time.Now(), loginCPUTime(clusters[i])
			logInRepeatedly(b, clusters[i], devices, logins/devices)
			took[i] += time.Since(began)
			used[i] += loginCPUTime(clusters[i]) - before
		}
		b.ReportMetric(rounds*logins/took[0].Seconds(), fmt.Sprintf("logins/s@%d", devices))
		b.ReportMetric(float64(took[1])/float64(took[0]), fmt.Sprintf("rate/baseline@%d", devices))
		b.ReportMetric(float64(used[0])/float64(used[1]), fmt.Sprintf("cpu/baseline@%d", devices))
	}
}

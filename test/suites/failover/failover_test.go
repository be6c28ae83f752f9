//go:build failover

package failover

import (
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/appliance/network"
	"cairn/platform/appliance/settings"
	"cairn/platform/discovery"
	"cairn/test/harness"
)

const (
	centreIP  = "203.0.113.1"
	centre    = centreIP + ":9092"
	switchMax = 2 * time.Minute
)

func TestMain(m *testing.M) {
	harness.MainIsolated(m, harness.Tool{Command: "socat", Package: "socat"})
}

func ip(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		harness.Output(t, "", append([]string{"ip"}, strings.Fields(line)...)...)
	}
}

// counter counts the bytes that reach the centre through a router.
type counter struct{ atomic.Int64 }

func (c *counter) Write(b []byte) (int, error) {
	c.Add(int64(len(b)))
	return len(b), nil
}

// addRouter connects ethN to the namespace rN, which relays the centre's address to the broker. As with
// NAT, a connection cannot move from one router to another.
func addRouter(t *testing.T, n int, broker string) (settings.Card, *counter) {
	name, subnet, sent := fmt.Sprint("r", n), fmt.Sprintf("10.78.%d.", n), new(counter)
	card := settings.Card{Name: fmt.Sprint("eth", n)}
	card.Addresses, card.Gateways = []string{subnet + "9/24"}, []string{subnet + "1"}
	in := "-n " + name + " "
	ip(t, "netns add "+name, "link add "+card.Name+" type veth peer name lan netns "+name, in+"link set lan up",
		in+"link set lo up", in+"addr add "+subnet+"1/24 dev lan", in+"addr add "+centreIP+"/32 dev lo",
		in+"route add blackhole default")
	socket := filepath.Join("/run", name)
	l, err := net.Listen("unix", socket)
	harness.Must(t, err)
	t.Cleanup(func() { l.Close() })
	harness.Spawn(t, "ip", "netns", "exec", name, "socat", "TCP-LISTEN:9092,fork", "UNIX-CONNECT:"+socket)
	go func() {
		for from, err := l.Accept(); err == nil; from, err = l.Accept() {
			if to, err := net.Dial("tcp", broker); err == nil {
				go func() { io.Copy(to, io.TeeReader(from, sent)); to.Close() }()
				go func() { io.Copy(from, to); from.Close() }()
			}
		}
	}()
	return card, sent
}

// produce writes numbered records until the result is called, which returns their count.
func produce(t *testing.T, client *kgo.Client, count *atomic.Int64) (stop func() int64) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for pace := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-pace {
			record := &kgo.Record{Topic: "sensors", Value: fmt.Append(nil, count.Load())}
			if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
				t.Error(err)
				return
			}
			count.Add(1)
		}
	})
	return func() int64 {
		cancel()
		wg.Wait()
		return count.Load()
	}
}

func TestUplinkSurvivesCableGatewayAndPath(t *testing.T) {
	harness.Must(t, syscall.Mount("tmpfs", "/run", "tmpfs", 0, ""), syscall.Mount("sysfs", "/sys", "sysfs", 0, ""))
	central := harness.StartCluster(t, harness.Config{Name: "centre", Flags: []string{"--kafka-advertise", centre}})
	wired, viaWire := addRouter(t, 0, central.Any().Kafka)
	modem, viaModem := addRouter(t, 1, central.Any().Kafka)
	modem.UplinkOnly = true
	var state atomic.Pointer[network.State]
	state.Store(&network.State{})
	go network.New(network.Config{
		Settings: settings.Network{Cards: []settings.Card{wired, modem}}, Etc: "/run",
		Changed: func(s network.State) { state.Store(&s) },
	}).Run(t.Context())

	site := harness.StartCluster(t, harness.Config{Name: "site"})
	site.CLI("topic", "create", "sensors", "--partitions", "1")
	site.CLI("connect", "create", "up", "--type", "uplink", "site=shop", "topics=sensors", "bootstrap.servers="+centre)
	var produced atomic.Int64
	stop := produce(t, site.Kafka(), &produced)
	defer stop()
	reader := central.Kafka(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", central.Any().Kafka)
	}))
	arrived := func(count int64) (records []*kgo.Record) {
		harness.Eventually(t, "the records", func() (err error) {
			records, err = harness.Records(harness.Context(t), reader, "shop.sensors")
			return harness.Expect(int64(len(records)) >= count, "%d of %d: %v\n%s", len(records), count, err, state.Load())
		})
		return records
	}
	// flows waits until new records arrive through one router only.
	flows := func(what string, idle *counter) {
		began := time.Now()
		harness.Until(t, what, func() bool {
			before := idle.Load()
			arrived(produced.Load() + 10)
			return idle.Load() == before && (len(state.Load().Failures) > 0) == (idle == viaWire)
		})
		t.Logf("%s: records flow after %v %q", what, time.Since(began).Round(time.Second), state.Load().Failures)
		harness.Must(t, harness.Expect(time.Since(began) < switchMax, "that is too late"))
	}
	flows("the start", viaModem)
	if names := discovery.OwnNames(); !slices.Contains(names, "10.78.0.9") || slices.Contains(names, "10.78.1.9") {
		t.Errorf("the node advertises %v", names)
	}
	for _, fault := range [][3]string{
		{"cable", "link set lan down", "link set lan up"},
		{"gateway", "addr del 10.78.0.1/24 dev lan", "addr add 10.78.0.1/24 dev lan"},
		{"path", "addr del " + centreIP + "/32 dev lo", "addr add " + centreIP + "/32 dev lo"},
	} {
		ip(t, "-n r0 "+fault[1])
		flows("without the "+fault[0], viaWire)
		ip(t, "-n r0 "+fault[2])
		flows("with the "+fault[0], viaModem)
	}
	for i, r := range arrived(stop()) {
		if string(r.Value) != fmt.Sprint(i) {
			t.Fatalf("record %d is %s", i, r.Value)
		}
	}
	t.Logf("%d records arrived once and in order", produced.Load())
}

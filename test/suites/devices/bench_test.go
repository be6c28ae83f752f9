//go:build devices

package devices

import (
	"crypto/rand"
	"flag"
	"fmt"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/measure"
	"cairn/test/bench/mqttload"
	"cairn/test/bench/table"
	"cairn/test/budget"
	"cairn/test/harness"
)

// Each benchmark prints a table, and needs -benchtime 1x. A lost message fails it, but a missed target
// does not.
var (
	natsBinary = flag.String("devices.nats", "nats-server", "the binary of NATS")
	rounds     = flag.Int("devices.rounds", 5, "the trials of each server in a benchmark")
	release    = flag.String("devices.release", "", "the commit with which BenchmarkRelease compares this build")
	trialTime  = flag.Duration("devices.trial", 2*time.Second, "the length of a trial of throughput")
)

const payloadBytes, crowd = 100, 5000

// contender is a running server.
type contender struct {
	name, address string
	pid           int
	site          *site // nil unless the server is cairn
	messages      int64
	rate, cpu     measure.Figures
}

func startCairn(b testing.TB, name string) *contender { return startBuild(b, name, harness.Binary(b)) }

func startBuild(b testing.TB, name, binary string) *contender {
	s := startSite(b, harness.Config{Binary: binary})
	return &contender{name: name, address: s.addresses[0], pid: s.PID(), site: s}
}

// startMosquitto lifts the limits that would make Mosquitto drop messages or wait for its subscriber.
func startMosquitto(b *testing.B) *contender {
	address := harness.Address(b)
	host, port, _ := net.SplitHostPort(address)
	return startPeer(b, "Mosquitto", "mosquitto", address, fmt.Sprintf("listener %s %s\nuser root\nallow_anonymous true\nconnection_messages false\n"+
		"persistence true\npersistence_location %s/\nmax_inflight_messages 1000\nmax_queued_messages 0\n", port, host, b.TempDir()))
}

func startNATS(b *testing.B, name, setting string) *contender {
	address := harness.Address(b)
	return startPeer(b, name, *natsBinary, address, fmt.Sprintf("server_name: bench\nlisten: %q\nmqtt { listen: %q }\njetstream {\nstore_dir: %q\n%s\n}\n",
		harness.Address(b), address, b.TempDir(), setting))
}

func startPeer(b *testing.B, name, binary, address, config string) *contender {
	p := harness.Spawn(b, "prlimit", fmt.Sprint("--nofile=", 2*crowd), binary, "-c", harness.File(b, "server.conf", config))
	harness.Eventually(b, name, func() error {
		c, err := mqttload.Dial(address, mqttload.Options{ID: "probe"})
		if err == nil {
			c.Close()
		}
		return err
	})
	return &contender{name: name, address: address, pid: p.PID()}
}

// trial adds one figure of each kind. cairn's CPU time lasts until it has recorded all messages.
func (c *contender) trial(b *testing.B) {
	before, err := measure.CPU(c.pid)
	harness.Must(b, err)
	messages, took, err := mqttload.FanIn{Publishers: 50, InFlight: 16, PayloadBytes: payloadBytes, Duration: *trialTime}.Run(c.address)
	if err != nil {
		b.Fatalf("%s: %v", c.name, err)
	}
	if c.messages += messages; c.site != nil {
		c.site.awaitRecorded(c.messages)
	}
	after, err := measure.CPU(c.pid)
	harness.Must(b, err)
	c.rate, c.cpu = append(c.rate, float64(messages)/took.Seconds()), append(c.cpu, float64((after-before).Microseconds())/float64(messages))
}

func ratio(name string, ours, theirs measure.Figures, unit string, promise table.Promise, target float64) table.Row {
	return table.Row{Name: name, Value: ours.Ratios(theirs).Median(), Unit: "×", Promise: promise, Target: target, Note: fmt.Sprintf("%v and %v %s", ours, theirs, unit)}
}

func BenchmarkThroughput(b *testing.B) {
	cairn, crowded := startCairn(b, "cairn"), startCairn(b, "cairn with absent sessions")
	mosquitto, nats, flushing := startMosquitto(b), startNATS(b, "NATS", ""), startNATS(b, "flushing NATS", "sync_interval: always")
	harness.Must(b, leaveSessions(crowded.address, crowd))
	harness.Must(b, harness.Expect(crowded.site.status().Sessions == crowd, "sessions were evicted"))
	all := []*contender{mosquitto, cairn, crowded, nats, flushing}
	for range *rounds {
		for _, c := range all {
			c.trial(b)
		}
		slices.Reverse(all)
	}
	harness.Must(b, table.Print(os.Stdout, measure.Machine(b.TempDir()), "MQTT: 50 publishers with 16 messages in flight send 100 bytes at QoS 1 to one persistent subscriber.", []table.Row{
		ratio("CPU time ÷ Mosquitto", cairn.cpu, mosquitto.cpu, "µs/message", table.AtMost, budget.MQTTCPUOfMosquitto),
		ratio("CPU time ÷ default NATS", cairn.cpu, nats.cpu, "µs/message", table.AtMost, budget.MQTTCPUOfNATS),
		ratio("Rate ÷ Mosquitto", cairn.rate, mosquitto.rate, "messages/s", table.AtLeast, budget.MQTTRateOfMosquitto),
		ratio("Rate ÷ flushing NATS", cairn.rate, flushing.rate, "messages/s", table.AtLeast, budget.MQTTRateOfFlushingNATS),
		ratio("CPU time with 5,000 absent sessions ÷ without", crowded.cpu, cairn.cpu, "µs/message", table.AtMost, budget.MQTTAbsentCPU),
	}))
}

// BenchmarkRelease compares this build with an earlier one.
func BenchmarkRelease(b *testing.B) {
	if *release == "" {
		b.Skip("needs -devices.release")
	}
	earlier := harness.ReleasedBinary(b, *release)
	ours, theirs := startCairn(b, "this build"), startBuild(b, *release, earlier)
	both := []*contender{ours, theirs}
	for range *rounds {
		for _, c := range both {
			c.trial(b)
		}
		slices.Reverse(both)
	}
	harness.Must(b, table.Print(os.Stdout, measure.Machine(b.TempDir()), "MQTT: this build ÷ "+*release, []table.Row{
		ratio("CPU time", ours.cpu, theirs.cpu, "µs/message", 0, 0),
		ratio("Rate", ours.rate, theirs.rate, "messages/s", 0, 0),
		ratio("Memory for 5,000 connections", startCairn(b, "this build").growth(b), startBuild(b, *release, earlier).growth(b), "MB", 0, 0),
	}))
}

// growth returns the anonymous memory that a crowd of subscribed connections adds.
func (c *contender) growth(b testing.TB) measure.Figures {
	before := anonymousMB(b, c.pid)
	clients, refused := connectMany(b, c.address, crowd, mqttload.Options{}, 0) // NATS refuses so many at QoS 1
	defer closeAll(clients)
	harness.Must(b, harness.Expect(len(refused) == 0, "%s has refused clients: %v", c.name, refused))
	return measure.Figures{anonymousMB(b, c.pid) - before}
}

func BenchmarkConnections(b *testing.B) {
	cairn := startCairn(b, "cairn").growth(b)
	harness.Must(b, table.Print(os.Stdout, nil, "MQTT: the growth of anonymous memory for 5,000 subscribed connections.", []table.Row{
		ratio("Memory ÷ Mosquitto", cairn, startMosquitto(b).growth(b), "MB", 0, 0),
		ratio("Memory ÷ NATS", cairn, startNATS(b, "NATS", "").growth(b), "MB", table.AtMost, budget.MQTTMemoryOfNATS),
	}))
}

// BenchmarkWear runs three nodes at once, each on its own disk. The first period is a warm-up, in
// which a node may create its commit journal.
func BenchmarkWear(b *testing.B) {
	const perSecond = 50
	cfg := harness.Config{DiskBytes: 2 << 30}
	kafka := harness.StartCluster(b, cfg)
	kafka.CLI("topic", "create", "readings", "--partitions", "1")
	producer := kafka.Kafka(kgo.ProducerLinger(0))
	nodes, senders := kafka.Nodes, []func([]byte) error{func(payload []byte) error {
		return producer.ProduceSync(b.Context(), &kgo.Record{Topic: "readings", Key: []byte("sensors/1"), Value: payload}).FirstErr()
	}}
	var sites []*site
	for qos := range byte(2) {
		s := startSite(b, cfg)
		c := s.dial(mqttload.Options{ID: "sensor"})
		sites, nodes, senders = append(sites, s), append(nodes, s.Node), append(senders, func(payload []byte) error {
			return c.Publish(mqttload.Message{Topic: "sensors/1", Payload: payload, QoS: qos})
		})
	}
	wear := make([]measure.Figures, len(nodes))
	periods := []int{15 * perSecond, 20 * perSecond}
	harness.Must(b, mqttload.Each(len(nodes), len(nodes), func(i int) error {
		for _, count := range periods {
			written, err := writtenBy(nodes[i], count, time.Second/perSecond, senders[i])
			if wear[i] = (measure.Figures{float64(written) / float64(count)}); err != nil {
				return err
			}
		}
		return nil
	}))
	for _, s := range sites {
		s.awaitRecorded(int64(periods[0] + periods[1]))
	}
	harness.Must(b, table.Print(os.Stdout, nil, "MQTT: the bytes written to an ext4 device at 50 messages/s.", []table.Row{
		ratio("QoS 0 ÷ a Kafka producer", wear[1], wear[0], "bytes/message", table.AtMost, budget.MQTTWearQoS0),
		ratio("QoS 1 ÷ a Kafka producer", wear[2], wear[0], "bytes/message", table.AtMost, budget.MQTTWearQoS1),
	}))
}

// writtenBy sends messages at an interval, and returns the bytes written to the node's disk meanwhile.
func writtenBy(n *harness.Node, count int, interval time.Duration, send func([]byte) error) (uint64, error) {
	device, err := measure.DeviceOf(n.Dir)
	if err != nil {
		return 0, err
	}
	before, err := device.Written()
	for i, began := 0, time.Now(); i < count && err == nil; i++ {
		time.Sleep(time.Until(began.Add(time.Duration(i) * interval)))
		payload := make([]byte, payloadBytes)
		rand.Read(payload)
		err = send(payload)
	}
	if err != nil {
		return 0, err
	}
	after, err := device.Written()
	return after - before, err
}

func BenchmarkFailover(b *testing.B) {
	s := startSite(b, harness.Config{Nodes: 3})
	var c counter
	defer c.start(b, s.addresses)()
	var pauses measure.Figures
	for range *rounds {
		c.await(b, 300) // the restarted node catches up meanwhile
		hub, began := s.Cluster.Nodes[s.status().Hub-1], time.Now()
		s.Cluster.Kill(hub)
		c.await(b, 2) // the first may be from the old hub
		pauses = append(pauses, time.Since(began).Seconds())
		s.Cluster.Start(hub)
	}
	harness.Must(b, table.Print(os.Stdout, nil, "MQTT: three nodes, and a client that knows all addresses.", []table.Row{{
		Name: "Longest time from the hub's kill to an acknowledgement", Value: pauses.Max(), Unit: "s",
		Promise: table.AtMost, Target: budget.MQTTFailover.Seconds(), Note: pauses.String(),
	}}))
}

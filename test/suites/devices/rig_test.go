//go:build devices

package devices

import (
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"cairn/engine/api"
	"cairn/test/bench/measure"
	"cairn/test/bench/mqttload"
	"cairn/test/harness"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *release != "" {
		harness.NeedRelease(*release)
	}
	harness.MainIsolated(m, harness.Tool{Command: "mosquitto_pub", Package: "mosquitto-clients"}, harness.Tool{Command: "chromium", Package: "chromium"})
}

// site is a cluster whose nodes all listen for MQTT. Its own methods use the first node.
type site struct {
	*harness.Node
	t         testing.TB
	addresses []string
}

func startSite(t testing.TB, cfg harness.Config) *site {
	t.Helper()
	c := harness.NewCluster(t, cfg)
	s := &site{Node: c.Nodes[0], t: t}
	for i, n := range c.Nodes {
		s.addresses = append(s.addresses, harness.Address(t))
		n.Configure(fmt.Sprintf("mqtt-listen = [%q]\n", s.addresses[i]))
	}
	c.Start()
	s.awaitRecorded(0)
	return s
}

func (s *site) status() (status api.MQTTStatus) {
	s.t.Helper()
	harness.Eventually(s.t, "the MQTT server", func() error { return s.API("GET", "/mqtt", nil, &status) })
	return status
}

// awaitRecorded waits until the default source has written a number of records since the node started.
func (s *site) awaitRecorded(records int64) {
	s.t.Helper()
	harness.Promptly(s.t, 100*time.Millisecond, "the default source", func() error {
		var c api.Connector
		if err := s.API("GET", "/connectors/mqtt", nil, &c); err != nil {
			return err
		}
		return harness.Expect(len(c.Tasks) == 1 && c.Tasks[0].State == "RUNNING" && int64(c.Tasks[0].Counters.Records) >= records, "got %+v, want %d records", c, records)
	})
}

func (s *site) dial(o mqttload.Options) *mqttload.Client {
	s.t.Helper()
	c, err := mqttload.Dial(s.addresses[0], o)
	harness.Must(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// leaveSessions leaves persistent sessions, each with a subscription that nothing matches.
func leaveSessions(address string, count int) error {
	const atOnce = 64
	return mqttload.Each(count, atOnce, func(i int) error {
		id := fmt.Sprint("once-", i)
		c, err := mqttload.Subscribed(address, mqttload.Options{ID: id, Persistent: true}, "absent/"+id, 1)
		if err != nil {
			return fmt.Errorf("client %s: %w", id, err)
		}
		c.Close()
		return nil
	})
}

// connectMany returns the subscribed clients that a server has accepted, and counts its reason codes
// for the others. Client i subscribes to commands/i.
func connectMany(t testing.TB, address string, count int, o mqttload.Options, qos byte) (map[int]*mqttload.Client, map[mqttload.Refusal]int) {
	t.Helper()
	const atOnce = 16
	var mu sync.Mutex // protects the maps
	clients, refused := map[int]*mqttload.Client{}, map[mqttload.Refusal]int{}
	t.Cleanup(func() { closeAll(clients) })
	harness.Must(t, mqttload.Each(count, atOnce, func(i int) error {
		o := o
		o.ID = fmt.Sprint("device-", i)
		c, err := mqttload.Subscribed(address, o, fmt.Sprint("commands/", i), qos)
		mu.Lock()
		defer mu.Unlock()
		if code, ok := err.(mqttload.Refusal); ok {
			refused[code]++
		} else if err != nil {
			return fmt.Errorf("client %s got no reason code: %w", o.ID, err)
		} else {
			clients[i] = c
		}
		return nil
	}))
	return clients, refused
}

func closeAll(clients map[int]*mqttload.Client) {
	for _, c := range clients {
		c.Close()
	}
}

func anonymousMB(t testing.TB, pid int) float64 {
	t.Helper()
	m, err := measure.ResidentMemory(pid)
	harness.Must(t, err)
	return float64(m.Anon) / 1e6
}

package mqttconnect_test

import (
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/outbound/peertest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/mqttconnect"
)

// serve starts an MQTT 5 broker for one connection at a time. respond returns false to ignore the
// rest of a connection.
func serve(t *testing.T, respond func(net.Conn, packets.Packet) bool) (url string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); group.Wait() })
	group.Go(func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			open := true
			for p, err := packets.ReadPacket(c); err == nil && p.Type != packets.DISCONNECT; p, err = packets.ReadPacket(c) {
				open = open && respond(c, p.Content)
			}
			_ = c.Close()
		}
	})
	return "mqtt://" + listener.Addr().String()
}

func TestSinkPassesARefusedRecord(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	cluster := connecttest.Start(t, connecttest.Options{})
	for name, refuse := range map[string]func(c net.Conn, id byte) bool{
		"disconnect": func(c net.Conn, _ byte) bool { _, _ = c.Write([]byte{0xE0, 2, 0x90, 0}); return false },
		"forbidden":  func(c net.Conn, id byte) bool { _, _ = c.Write([]byte{0x40, 3, 0, id, 0x87}); return true },
		"close":      func(c net.Conn, _ byte) bool { _ = c.(*net.TCPConn).CloseWrite(); return false },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var got []string
			t.Cleanup(func() {
				if !slices.Equal(got, []string{"a", "b", "c"}) {
					t.Errorf("the broker has accepted %q", got)
				}
			})
			url := serve(t, func(c net.Conn, p packets.Packet) bool {
				switch p := p.(type) {
				case *packets.Connect:
					_, _ = c.Write([]byte{0x20, 3, 0, 0, 0})
				case *packets.Publish:
					if string(p.Payload) == "bad" {
						return refuse(c, byte(p.PacketID))
					}
					got = append(got, string(p.Payload))
					_, _ = c.Write([]byte{0x40, 2, 0, byte(p.PacketID)})
				}
				return true
			})
			kafka := cluster.Kafka(1, kgo.DefaultProduceTopic(name))
			if _, err := kadm.NewClient(kafka).CreateTopic(t.Context(), 1, 1, nil, name); err != nil {
				t.Fatal(err)
			}
			for value := range strings.FieldsSeq("a b bad c") {
				if err := kafka.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			proxy := peertest.Proxy(t, "socks5", "", "")
			env := tasktest.NewEnv(t, mqttconnect.Sink(mqttconnect.Builtin{}), map[string]string{"url": url, "topics": name, "proxy.url": proxy.URL}, cluster.Address(1, "kafka"))
			tasktest.Start(t, mqttconnect.Sink(mqttconnect.Builtin{}), env)
			connecttest.Eventually(t, "all records are settled", func() bool { return env.Meters.Inputs.Load() == 4 })
			if m := env.Meters; m.DeadLetters.Load() != 1 || m.Records.Load() != 3 || proxy.Tunnels.Load() == 0 {
				t.Errorf("%d dead letters, %d records, %d tunnels", m.DeadLetters.Load(), m.Records.Load(), proxy.Tunnels.Load())
			}
		})
	}
}

func TestSinksCountOmittedHeaders(t *testing.T) {
	t.Parallel()
	url := serve(t, func(c net.Conn, p packets.Packet) bool {
		switch p := p.(type) {
		case *packets.Connect:
			_, _ = c.Write([]byte{0x20, 3, 0, 0, 0})
		case *packets.Publish:
			_, _ = c.Write([]byte{0x40, 2, 0, byte(p.PacketID)})
		}
		return true
	})
	c := startWithServer(t)
	kafka := c.Kafka(1, kgo.DefaultProduceTopic("out"))
	if _, err := kadm.NewClient(kafka).CreateTopic(t.Context(), 1, 1, nil, "out"); err != nil {
		t.Fatal(err)
	}
	for key, value := range map[string]string{
		"trace": "\xff", "mqtt.response.topic": "#", // only these count
		"unit": "bar", "mqtt.correlation.data": "\xff", "cairn.other": "\xff",
	} {
		r := &kgo.Record{Headers: []kgo.RecordHeader{{Key: key, Value: []byte(value)}}}
		if err := kafka.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for name, config := range map[string]map[string]string{"builtin": {"topics": "out"}, "remote": {"topics": "out", "url": url}} {
		c.Create(name, "mqtt-sink", config)
		c.Await(1, name, func(s connect.Status) bool { return len(s.Tasks) == 1 && s.Tasks[0].Counters.Inputs == 5 })
		got := c.Await(1, name, connecttest.In(connect.Running)).Findings
		if len(got) != 1 || got[0].Code != "mqtt-headers-omitted" || got[0].Records != 2 || !got[0].Bad {
			t.Errorf("the findings of the %s sink are %+v", name, got)
		}
	}
}

// Each task gets one message that is marked as a duplicate, and one that is not.
func TestSourceCountsOnlyFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	cluster, present := connecttest.Start(t, connecttest.Options{}), make(chan byte, 1)
	var hung sync.Mutex // the broker stops reading at an acknowledgement while this is locked
	var payload atomic.Int32
	url := serve(t, func(c net.Conn, p packets.Packet) bool {
		switch p := p.(type) {
		case *packets.Connect:
			if p.ClientID != "cairn-original-test" {
				t.Errorf("the client ID is %s", p.ClientID)
			}
			_, _ = c.Write([]byte{0x20, 3, <-present, 0, 0})
		case *packets.Subscribe:
			_, _ = c.Write([]byte{0x90, 4, 0, byte(p.PacketID), 0, 1})
			n := byte(payload.Add(1))
			_, _ = c.Write([]byte{0x3A, 7, 0, 1, 'a', 0, 1, 0, n, 0x32, 7, 0, 1, 'a', 0, 2, 0, n})
		case *packets.Puback:
			hung.Lock()
			defer hung.Unlock()
		}
		return true
	})
	state := &tasktest.State{}
	run := func(session byte, crash bool, want ...task.Code) {
		t.Helper()
		env := tasktest.NewEnv(t, mqttconnect.Source(mqttconnect.Builtin{}), map[string]string{"url": url, "mqtt.topics": "a", "topic": "in"}, cluster.Address(1, "kafka"))
		env.State, env.Origin = state, "original"
		present <- session
		stop, _ := tasktest.Start(t, mqttconnect.Source(mqttconnect.Builtin{}), env)
		connecttest.Eventually(t, "the messages are stored", func() bool {
			return env.Meters.Records.Load() == 2 && strings.HasPrefix(env.Report().Summary, "connected")
		})
		if crash {
			state = state.TakeOver()
		}
		_ = stop() // it may be fenced
		got := tasktest.Incidents(env)
		if len(got) != len(want) || slices.ContainsFunc(want, func(c task.Code) bool { return got[c].Code != c }) {
			t.Fatalf("the incidents are %v, want %v", got, want)
		}
	}
	run(0, false)
	payload.Add(-1) // the broker has closed the connection without processing the acknowledgements
	run(1, false, "mqtt-redelivered")
	run(1, true)
	run(1, false, "mqtt-redelivered")
	func() {
		hung.Lock()
		defer hung.Unlock()
		run(1, false)
	}()
	run(1, false, "mqtt-redelivered")
	run(0, false, "mqtt-session-lost")
	if err := state.Commit(t.Context(), task.Change{Put: map[string][]byte{task.RestoredKey: {1}}}); err != nil {
		t.Fatal(err)
	}
	run(1, false, "mqtt-restore-gap", "mqtt-redelivered")
	run(1, false)
}

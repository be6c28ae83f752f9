//go:build devices

package devices

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cairn/test/bench/mqttload"
	"cairn/test/budget"
	"cairn/test/harness"
)

var percent = flag.Int("devices.percent", 100, "the share of 10,000 clients, 100,000 retained topics and a million client IDs")

const (
	smallMemory, largeMemory = 64 << 20, 512 << 20
	// usualClients must fit into smallMemory.
	usualClients = 1000
	// quotaExceeded is MQTT 5's reason code for a limit.
	quotaExceeded mqttload.Refusal = 0x97
)

func scaled(count int) int { return count / 100 * *percent }

// within describes a node whose memory budget the kernel enforces.
func within(memory int64) harness.Config {
	return harness.Config{MemoryBytes: memory, Flags: []string{"--memory", fmt.Sprint(memory>>20, "MiB")}}
}

// inBothSizes runs a test on a node that must refuse or evict, and on one that has room for all.
func inBothSizes(t *testing.T, test func(t *testing.T, s *site, roomy bool)) {
	for _, memory := range []int64{smallMemory, largeMemory} {
		t.Run(fmt.Sprint(memory>>20, "MiB"), func(t *testing.T) { test(t, startSite(t, within(memory)), memory == largeMemory) })
	}
}

// Much of a client's memory is its goroutine's stack, which doubles if any call needs more.
func TestAnIdleClientTakesLittleMemory(t *testing.T) {
	megabytes := startCairn(t, "cairn").growth(t).Median()
	if each := 1000 * megabytes / crowd; each > budget.MQTTClientKB {
		t.Errorf("a client takes %.1f KB, want at most %d", each, budget.MQTTClientKB)
	}
}

func TestTenThousandClients(t *testing.T) {
	inBothSizes(t, func(t *testing.T, s *site, roomy bool) {
		count, sender := scaled(10_000), s.dial(mqttload.Options{ID: "sender"})
		clients, refused := connectMany(t, s.addresses[0], count, mqttload.Options{V5: true, Persistent: true}, 1)
		if len(clients)+refused[quotaExceeded] != count || len(clients) < min(usualClients, count) || roomy && len(clients) < count {
			t.Fatalf("%d of %d clients were accepted; refusals: %v", len(clients), count, refused)
		}
		sendAll(t, sender, count, func(i int) mqttload.Message {
			return mqttload.Message{Topic: fmt.Sprint("commands/", i), Payload: fmt.Append(nil, i), QoS: 1}
		})
		for i, c := range clients {
			if got, err := c.Receive(); err != nil || string(got) != fmt.Sprint(i) {
				t.Fatalf("client %d got %q: %v", i, got, err)
			}
		}
		s.awaitRecorded(int64(count))
		s.checkLimit("mqtt-connections-full", len(clients), count)
		closeAll(clients)
		s.checkRestart()
	})
}

func TestHundredThousandRetainedTopics(t *testing.T) {
	inBothSizes(t, func(t *testing.T, s *site, roomy bool) {
		count, sender := scaled(100_000), s.dial(mqttload.Options{ID: "sender", V5: true})
		message := func(i int) mqttload.Message {
			return mqttload.Message{Topic: fmt.Sprintf("plant/line-%d/sensor-%d", i/100, i%100), Payload: fmt.Appendf(nil, "%100d", i), QoS: 1, Retain: true}
		}
		accepted := sendAll(t, sender, count, message)
		if roomy && len(accepted) < count {
			t.Fatalf("%d of %d topics were accepted", len(accepted), count)
		}
		harness.Must(t, sender.Publish(message(0))) // existing topics continue at the limit
		s.awaitRecorded(int64(len(accepted)))
		s.checkLimit("mqtt-limit", len(accepted), count)
		s.checkRestart()
		if lines := strings.Count(s.CLI("mqtt", "retained"), "\n"); lines != len(accepted) {
			t.Errorf("the command lists %d of %d retained messages", lines, len(accepted))
		}
		reader := s.dial(mqttload.Options{ID: "reader", BufferBytes: 64 << 10})
		harness.Must(t, reader.Subscribe("plant/#", 1))
		for len(accepted) > 0 {
			payload, err := reader.Receive()
			if err != nil || !accepted[string(payload)] {
				t.Fatalf("with %d retained messages left, got %q: %v", len(accepted), payload, err)
			}
			delete(accepted, string(payload))
		}
	})
}

func TestMillionClientIDs(t *testing.T) {
	s, count := startSite(t, within(smallMemory)), scaled(1_000_000)
	regular := mqttload.Options{ID: "regular", Persistent: true}
	device := s.dial(regular)
	harness.Must(t, device.Subscribe("commands/regular", 1), leaveSessions(s.addresses[0], count))
	s.CLI("mqtt", "publish", "commands/regular", "stop")
	if got, err := device.Receive(); err != nil || string(got) != "stop" {
		t.Fatalf("the connected client got %q: %v", got, err)
	}
	s.awaitRecorded(1)
	s.checkLimit("mqtt-limit", int(s.status().Sessions), count+1)
	s.checkRestart()
	for _, id := range []string{regular.ID, fmt.Sprint("once-", count-1)} {
		if !s.dial(mqttload.Options{ID: id, Persistent: true}).SessionPresent {
			t.Errorf("the session of %s was evicted before older ones", id)
		}
	}
}

// sendAll returns the payloads of the messages that were not refused for a quota.
func sendAll(t *testing.T, c *mqttload.Client, count int, message func(i int) mqttload.Message) map[string]bool {
	const inFlight = 64
	accepted := map[string]bool{}
	for sent, i := 0, 0; i < count; i++ {
		for ; sent < min(i+inFlight, count); sent++ {
			c.Queue(message(sent))
		}
		if err := c.AwaitAck(); err != quotaExceeded {
			harness.Must(t, err)
			accepted[string(message(i).Payload)] = true
		}
	}
	return accepted
}

// checkLimit checks that the node is within its budgets, and reports it if it has not kept everything.
func (s *site) checkLimit(finding string, kept, offered int) {
	s.t.Helper()
	status := s.status()
	s.t.Logf("kept %d of %d in %.0f MB, with %v of CPU time and a log of %d MB", kept, offered, anonymousMB(s.t, s.PID()), s.CPUTime(), status.LogBytes/1e6)
	if status.LogBytes > status.LogBytesMax {
		s.t.Errorf("the log has %d bytes, and its budget is %d", status.LogBytes, status.LogBytesMax)
	}
	harness.Eventually(s.t, "the findings", func() error {
		out, _ := s.TryCLI("", "doctor", "--json") // a bad finding is an exit code
		return harness.Expect(strings.Contains(out, finding) || kept == offered, "the doctor does not report the limit: %s", out)
	})
}

// checkRestart kills the node, and checks that it serves and records again in the same memory.
func (s *site) checkRestart() {
	s.t.Helper()
	s.Cluster.Kill()
	s.Cluster.Start()
	s.status()
	harness.Must(s.t, s.dial(mqttload.Options{ID: "newcomer"}).Publish(mqttload.Message{Topic: "after/restart", QoS: 1}))
	if s.awaitRecorded(1); s.OOMKills() > 0 {
		s.t.Error("the node has run out of memory")
	}
}

func TestMQTTOffCostsNothing(t *testing.T) {
	on, off := startSite(t, harness.Config{}).Node, harness.StartCluster(t, harness.Config{}).Any()
	if out := off.CLI("mqtt", "status"); !strings.Contains(out, "MQTT is off") {
		t.Errorf("the status is %q", out)
	}
	if _, err := off.TryCLI("", "mqtt", "publish", "a", "b"); !strings.Contains(harness.Stderr(err), "--mqtt-listen") {
		t.Errorf("publishing gives %v", err)
	}
	for what, count := range map[string]func(*harness.Node) int{"goroutines": mqttGoroutines(t), "ports": extraPorts(t), "files": mqttFiles(t)} {
		if with, without := count(on), count(off); with == 0 || without > 0 {
			t.Errorf("%s: %d with MQTT, and %d without", what, with, without)
		}
	}
}

func mqttGoroutines(t *testing.T) func(*harness.Node) int {
	return func(n *harness.Node) int {
		stacks, err := n.Get("/debug/pprof/goroutine?debug=2")
		harness.Must(t, err)
		return strings.Count(string(stacks), "services/mqtt") + strings.Count(string(stacks), "services/connect")
	}
}

// extraPorts counts the TCP ports other than those of Kafka, ZooKeeper and HTTP.
func extraPorts(t *testing.T) func(*harness.Node) int {
	return func(n *harness.Node) int {
		return strings.Count(harness.Output(t, "", "ss", "-ltnp"), fmt.Sprintf("pid=%d,", n.PID())) - 3
	}
}

// mqttFiles counts the files that mention MQTT, which includes the raft log if a znode does. Only
// a broker's registration may name the features.
func mqttFiles(t *testing.T) func(*harness.Node) int {
	features := regexp.MustCompile(`"cairn\.mqtt[a-z-]*":`)
	return func(n *harness.Node) (count int) {
		harness.Must(t, filepath.WalkDir(n.Data(), func(path string, _ os.DirEntry, _ error) error {
			data, _ := os.ReadFile(path) // it may be a directory, or gone
			if strings.Contains(path+features.ReplaceAllString(string(data), ""), "mqtt") {
				count++
			}
			return nil
		}))
		return count
	}
}

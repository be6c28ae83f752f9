//go:build share

package share

import (
	"encoding/json"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := harness.Run(exec.CommandContext(harness.Context(t), args[0], args[1:]...), "")
	harness.Must(t, err)
	return out
}

// Kafka's own tools work unchanged. TEST_KAFKA_RELEASE selects their version.
func TestJavaTools(t *testing.T) {
	s, java := startCairn(t, harness.Config{}), javaCommand(t)
	tool := func(class, args string) string {
		return run(t, java(append([]string{"org.apache.kafka.tools." + class, "--bootstrap-server", s.brokers[0]}, strings.Fields(args)...)...)...)
	}
	values := numbered("v", 3000)
	filled := func(name string) *queue {
		q := s.newQueue(name, 1)
		for batch := range slices.Chunk(values, 100) {
			q.produce(batch...)
		}
		return q
	}

	q, acknowledged := filled("verified"), 0
	out := tool("VerifiableShareConsumer", "--topic verified --group-id verified --max-messages 3000 --acknowledgement-mode sync --offset-reset-strategy earliest")
	for line := range strings.Lines(out) {
		var event struct {
			Name    string
			Count   int
			Success bool
		}
		if json.Unmarshal([]byte(line), &event) == nil && event.Name == "offsets_acknowledged" && event.Success {
			acknowledged += event.Count
		}
	}
	harness.Must(t, harness.Expect(acknowledged == len(values), "%d records were acknowledged:\n%.2000s", acknowledged, out))
	q.awaitFinished()

	filled("measured")
	out = tool("ShareConsumerPerformance", "--topic measured --group measured --num-records 3000 --timeout 60000")
	harness.Must(t, harness.Expect(strings.Contains(out, ", 3000, "), "ShareConsumerPerformance printed:\n%s", out))

	q = filled("jobs")
	sameValues(t, strings.Fields(tool("consumer.ConsoleShareConsumer", "--topic jobs --group jobs --max-messages 3000")), values)
	q.awaitFinished()

	for _, step := range [][2]string{
		{"--list --state", `jobs +Empty`},
		{"--reset-offsets --group jobs --topic jobs --to-earliest --execute", `jobs +jobs +0 +0`},
		{"--describe --group jobs", `jobs +jobs +0 +0 +3000`},
		{"--delete-offsets --group jobs --topic jobs", `jobs +Successful`},
		{"--delete --group jobs", `was successful`},
	} {
		if out := tool("consumer.group.ShareGroupCommand", step[0]); !regexp.MustCompile(step[1]).MatchString(out) {
			t.Errorf("ShareGroupCommand %s printed:\n%s\nwant %s", step[0], out, step[1])
		}
	}
}

// confluent_kafka.ShareConsumer gets a released record five times, and the others once.
func TestPython(t *testing.T) {
	modules := harness.Download(t, "confluent_kafka", "$confluent_kafka_path")
	q := startCairn(t, harness.Config{}).newQueue("jobs", 1)
	q.produce("ACCEPT", "RELEASE", "REJECT")
	out := run(t, "env", "PYTHONPATH="+modules, "python3", "worker.py", q.brokers[0], q.name, "7")
	sameValues(t, strings.Fields(out), strings.Fields("ACCEPT:1 REJECT:1 RELEASE:1 RELEASE:2 RELEASE:3 RELEASE:4 RELEASE:5"))
	q.awaitFinished()
}

// Both clients read the records that the broker has cut out of a large, compressed batch.
func TestClientsReadExcerpts(t *testing.T) {
	s, values := startCairn(t, harness.Config{}), numbered("v", 3000)
	producer := s.connect(kgo.ManualFlushing(), kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	t.Run("java", func(t *testing.T) {
		q := s.in(t).newQueue("java", 1)
		q.produceWith(producer, values)
		out := run(t, javaCommand(t)("org.apache.kafka.tools.consumer.ConsoleShareConsumer", "--bootstrap-server", s.brokers[0], "--topic", "java", "--group", "java",
			"--max-messages", "3000", "--command-property", "share.acquire.mode=record_limit", "--command-property", "max.poll.records=70")...)
		sameValues(t, strings.Fields(out), values)
		q.awaitFinished()
	})
	t.Run("python", func(t *testing.T) { // a redelivery is an excerpt
		modules, q := harness.Download(t, "confluent_kafka", "$confluent_kafka_path"), s.in(t).newQueue("python", 1)
		q.produceWith(producer, slices.Insert(slices.Repeat([]string{"ACCEPT"}, 499), 250, "RELEASE"))
		out := run(t, "env", "PYTHONPATH="+modules, "python3", "worker.py", q.brokers[0], q.name, "504")
		harness.Must(t, harness.Expect(strings.Count(out, "ACCEPT:1") == 499 && strings.Contains(out, "RELEASE:5"), "got %s", out))
		q.awaitFinished()
	})
}

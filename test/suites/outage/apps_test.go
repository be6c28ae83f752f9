//go:build outage

package outage

import (
	"bufio"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

const partitions = 3

// app writes the time to each partition of its topic ten times a second, and reads the topic in a group.
// It reports each success as a line: "write" or "read", the partition, and the record's Unix milliseconds.
type app struct {
	library string
	tuned   bool // it has the settings of `cairn client-config`

	mu    sync.Mutex // protects the fields below
	since time.Time
	// last and gaps hold, for each event and partition, the latest success and the longest time without
	// one. Both count from since. newest is the time of the latest record.
	last, newest map[stream]time.Time
	gaps         map[string]time.Duration
}

type stream struct {
	event     string
	partition int
}

func (a *app) String() string {
	return a.library + map[bool]string{false: "-default", true: "-tuned"}[a.tuned]
}

// startApp chooses a group that the victim coordinates.
func startApp(t *testing.T, c *harness.Cluster, victim *harness.Node, library string, tuned bool) *app {
	a := &app{library: library, tuned: tuned}
	a.measureFrom(time.Now())
	topic, admin, group := a.String(), kadm.NewClient(c.Kafka()), ""
	defer admin.Close()
	c.CLI("topic", "create", topic, "--partitions", strconv.Itoa(partitions), "--replicas", "3")
	number := 0
	harness.Until(t, "a group on the victim", func() bool {
		number++
		group = fmt.Sprint(topic, number)
		return admin.FindGroupCoordinators(harness.Context(t), group)[group].NodeID == int32(victim.ID)
	})
	settings := "bootstrap.servers=" + strings.Join(c.Brokers(), ",")
	if tuned {
		settings = c.CLI("client-config", "--for", library)
	}
	file := c.File(topic+".properties", settings)
	switch library {
	case "java":
		a.run(t, "java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", classPath, "Client", file, topic, group)
	case "librdkafka":
		a.run(t, "env", "PYTHONPATH="+pythonPath, "python3", "testdata/client.py", file, topic, group)
	default:
		a.runFranz(t, settings, kgo.SeedBrokers(c.Brokers()...), kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic),
			kgo.ConsumerGroup(group), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	return a
}

func (a *app) run(t *testing.T, program string, args ...string) {
	cmd := exec.CommandContext(t.Context(), program, args...)
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.StdoutPipe()
	harness.Must(t, err, cmd.Start())
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			a.note(lines.Text())
		}
	}()
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", a, err, log.String()[max(log.Len()-4000, 0):])
		}
	})
}

// runFranz applies the timeouts that it finds in the Go source of the settings.
func (a *app) runFranz(t *testing.T, settings string, options ...kgo.Opt) {
	for name, option := range map[string]kgo.Opt{
		"ProduceRequestTimeout":  kgo.ProduceRequestTimeout(5 * time.Second),
		"RequestTimeoutOverhead": kgo.RequestTimeoutOverhead(5 * time.Second),
		"DialTimeout":            kgo.DialTimeout(5 * time.Second),
	} {
		if strings.Contains(settings, name+"(5 * time.Second)") {
			options = append(options, option)
		}
	}
	ctx := t.Context()
	client, err := kgo.NewClient(append(options, kgo.WithContext(ctx))...)
	harness.Must(t, err)
	t.Cleanup(client.Close)
	go func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { a.note(fmt.Sprintf("read %d %s", r.Partition, r.Value)) })
		}
	}()
	written := func(r *kgo.Record, err error) {
		if err == nil {
			a.note(fmt.Sprintf("write %d %s", r.Partition, r.Value))
		}
	}
	go func() {
		for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
			for p := range int32(partitions) {
				client.Produce(ctx, &kgo.Record{Partition: p, Value: fmt.Append(nil, time.Now().UnixMilli())}, written)
			}
		}
	}()
}

func (a *app) measureFrom(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.since, a.last, a.newest, a.gaps = now, map[stream]time.Time{}, map[stream]time.Time{}, map[string]time.Duration{}
}

func (a *app) note(line string) {
	var s stream
	var ms int64
	if _, err := fmt.Sscan(line, &s.event, &s.partition, &ms); err != nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	waited := max(time.Since(a.last[s]), time.Since(time.UnixMilli(ms))) // later records may overtake this one
	a.gaps[s.event] = max(a.gaps[s.event], min(time.Since(a.since), waited))
	a.last[s], a.newest[s] = time.Now(), time.UnixMilli(ms)
}

// await waits until each partition has carried a record from after the given time. It returns the longest
// pauses of writes and of reads.
func (a *app) await(t *testing.T, after time.Time) (write, read time.Duration) {
	harness.Eventually(t, "the progress of "+a.String(), func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		for p := range partitions {
			for _, event := range []string{"write", "read"} {
				if !a.newest[stream{event, p}].After(after) {
					return fmt.Errorf("no %s of partition %d", event, p)
				}
			}
		}
		write, read = a.gaps["write"], a.gaps["read"]
		return nil
	})
	return write, read
}

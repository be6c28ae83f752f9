//go:build share

package share

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
	"cairn/test/nodes/process"
)

// place makes node 1 lead the queue's partition, and another node coordinate all groups.
func (q *queue) place(coordinator int) {
	q.CLI("topic", "reassign", q.name, "-p", "0", "--to", "1,2,3", "--wait")
	for p := range 3 {
		q.CLI("topic", "reassign", "__consumer_offsets", "-p", fmt.Sprint(p), "--to", fmt.Sprintf("%d,%d,%d", coordinator, coordinator%3+1, (coordinator+1)%3+1), "--wait")
	}
	harness.Eventually(q.t, "the preferred leaders", func() error {
		_, _ = q.admin.ElectLeaders(q.t.Context(), 0, nil)
		topics, err := q.admin.ListTopicsWithInternal(q.t.Context())
		for _, topic := range topics {
			for _, p := range topic.Partitions {
				if (topic.Topic == q.name || topic.Topic == "__consumer_offsets") && p.Leader != p.Replicas[0] {
					return fmt.Errorf("%+v", p)
				}
			}
		}
		return err
	})
}

// Workers finish jobs again within 30 s after a node has hung. The coordinator also stores the
// group's state. One worker decodes, with a schema that it first needs during the hang.
func TestWorkersOutlastAHungNode(t *testing.T) {
	const resumeWithin = 30 * time.Second
	for role, c := range map[string]struct{ coordinator, hung int }{"leader": {2, 1}, "coordinator": {2, 2}, "both": {1, 1}, "bootstrap": {2, 3}} {
		t.Run(role, func(t *testing.T) {
			s := startCairn(t, harness.Config{Nodes: 3, Remote: true, TOML: `schema-registry-listen = "127.0.0.1:0"` + "\n"})
			q, done := s.newQueue("jobs", 1), s.File("done", "")
			q.place(c.coordinator)
			hung, healthy := s.Nodes[c.hung-1], s.Nodes[c.hung%3]
			seeds := slices.Concat(s.brokers[c.hung-1:], s.brokers[:c.hung-1])
			command := func(group string, flags ...string) *process.Process {
				return harness.Spawn(t, append([]string{"env", "-i", "HOME=" + s.Dir, "PATH=/usr/bin:/bin", "DONE=" + done, harness.Binary(t), "consume", "jobs",
					"--bootstrap", strings.Join(seeds, ","), "--share", group, "--exec", "echo " + group + ` $(cat) >>"$DONE"`}, flags...)...)
			}
			for _, group := range []string{"decoder", "late"} {
				q.CLI("group", "alter", group, "--config", "share.auto.offset.reset=earliest")
			}
			var latest atomic.Value
			options := []kgo.Opt{kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(500 * time.Millisecond)}
			if c.hung == 1 {
				// franz-go needs new metadata to leave a hung leader, and picks the broker for that at
				// random. It can pick the hung one three times in a row, so with its default timeout
				// it misses the limit in one run of six. docs/reference/queues.md has this option.
				options = append(options, kgo.RequestTimeoutOverhead(2*time.Second))
			}
			library := s.connect(options...)
			go func() {
				for t.Context().Err() == nil {
					for _, r := range library.PollFetches(t.Context()).Records() {
						r.Ack(kgo.AckAccept)
						latest.Store(r.Offset)
					}
				}
			}()
			worker := command("decoder", "--decode", "--schemas-from", hung.HTTP)
			await := func(line string, offset int64) {
				harness.Eventually(t, "the job", func() error {
					text, err := os.ReadFile(done)
					harness.Must(t, err, harness.Expect(worker.Running(), "the worker has ended"))
					seen, _ := latest.Load().(int64)
					return harness.Expect(strings.Contains(string(text), line) && latest.Load() != nil && seen >= offset, "franz-go is at %d, and the commands at:\n%s", seen, text)
				})
			}
			q.produce("first")
			await("decoder first", 0)
			harness.Eventually(t, "the schema", func() error {
				_, err := healthy.TryCLI(`"string"`, "schema", "create", "jobs-value", "-", "--type", "avro")
				return err
			})
			hung.WhilePaused(func() {
				start := time.Now()
				harness.Eventually(t, "the record", func() error {
					_, err := healthy.TryCLI("", "produce", "jobs", `"second"`, "--schema", "jobs-value")
					return err
				})
				produced := time.Since(start)
				await(`decoder "second"`, 1)
				t.Logf("produced after %v, resumed after %v", produced, time.Since(start))
				harness.Must(t, harness.Expect(time.Since(start) < resumeWithin, "the workers took %v", time.Since(start)))
				command("late")
				await("late first", 1)
			})
		})
	}
}

// A worker resumes after the coordinator has failed to store an acknowledgement in time, even if the
// worker has buffered records and so does not fetch.
func TestAcknowledgementOutlastsAHungCoordinator(t *testing.T) {
	const outage = 7 * time.Second // a leader waits 5 s for the coordinator
	q := startCairn(t, harness.Config{Nodes: 3}).newQueue("jobs", 1)
	q.place(2)
	ctx, worker := harness.Context(t), q.connect(kgo.ShareGroup(q.name), kgo.ConsumeTopics(q.name))
	q.produce("first")
	harness.Must(t, worker.PollFetches(ctx).Err())
	q.produce("second")
	harness.Eventually(t, "the next fetch", func() error {
		return harness.Expect(worker.BufferedFetchRecords() > 0, "the worker has no buffered record")
	})
	flushed := make(chan error, 1)
	q.Nodes[1].WhilePaused(func() {
		q.Nodes[2].WhilePaused(func() { // without a majority, no other coordinator is elected
			worker.MarkAcks(kgo.AckAccept)
			go func() { flushed <- harness.FlushAcks(ctx, worker) }()
			time.Sleep(outage)
		})
	})
	harness.Must(t, <-flushed)
	go func() {
		for ctx.Err() == nil {
			worker.PollFetches(ctx) // accepts the records of the previous poll
		}
	}()
	q.awaitFinished()
}

// reports returns a check that the running nodes report exactly these findings about the queue.
func (q *queue) reports(want string) func() error {
	return func() error {
		for _, n := range q.Nodes {
			if !n.Running() {
				continue
			}
			out, _ := n.TryCLI("", "doctor", "--json") // fails if there is a bad finding
			var got []string
			for line := range strings.Lines(out) {
				var f struct {
					Grade, Code, Subject string
					Records              int
				}
				if json.Unmarshal([]byte(line), &f) == nil && f.Subject == "group/"+q.name+"/"+q.name {
					got = append(got, fmt.Sprint(f.Grade, " ", f.Code, " ", f.Records))
				}
			}
			if strings.Join(got, ", ") != want {
				return fmt.Errorf("node %d reports %q, want %q", n.ID, got, want)
			}
		}
		return nil
	}
}

func TestFindingsSurviveKills(t *testing.T) {
	const losses, noWorkers = "bad share-records-exhausted 1, bad share-records-rejected 1", "bad share-no-workers 0"
	q := startCairn(t, harness.Config{Nodes: 3}).newQueue("jobs", 1, "share.delivery.count.limit=2", "cairn.share.progress.timeout.ms=2000")
	q.place(2)
	q.produce("1", "65", "0")
	q.CLI("consume", "jobs", "--share", "jobs", "--max", "4", "--retry-delay", "0s", "--exec", "exit $(cat)")
	harness.Eventually(t, "the losses", q.reports(losses))
	q.produce("waits")
	q.Kill(q.Nodes[1])
	harness.Eventually(t, "the next coordinator", q.reports(noWorkers+", "+losses))
	q.Start(q.Nodes[1])
	q.Restart()
	q.AwaitBrokers()
	harness.Eventually(t, "the restart", q.reports(noWorkers+", "+losses))
	q.CLI("acknowledge", "group/jobs")
	harness.Eventually(t, "the acknowledgement", q.reports(noWorkers))
	sameValues(t, consumeWithCommand(q, 1), []string{"waits"})
	harness.Eventually(t, "the progress", q.reports(""))
}

func TestLossesSurviveADowngrade(t *testing.T) {
	q := startCairn(t, harness.Config{}).newQueue("jobs", 1)
	q.produce("a", "b", "c")
	q.CLI("consume", "jobs", "--share", "jobs", "--max", "1", "--exec", "exit 65")
	q.restartWith(q.Nodes[0], harness.ReleasedBinary(t, harness.PreviousRelease))
	sameValues(t, consumeWithCommand(q, 1), []string{"b"})
	q.restartWith(q.Nodes[0], harness.Binary(t))
	sameValues(t, consumeWithCommand(q, 1), []string{"c"})
	harness.Eventually(t, "the loss", q.reports("bad share-records-rejected 1"))
}

func (s *server) restartWith(n *harness.Node, binary string) {
	s.Stop(n)
	n.Use(binary)
	s.Start(n)
	s.AwaitBrokers()
}

//go:build backups

package backups

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// readBackup runs consume or summarize on the scheduled backups.
func (s *site) readBackup(line string) (string, error) {
	return s.asOwner(s.Cluster, append(strings.Fields(line), "--backup", s.location, "--identity", s.identity)...)
}

func (s *site) wantRead(line, want string) {
	s.t.Helper()
	if got, err := s.readBackup(line); err != nil || got != want {
		s.t.Errorf("%s gives (%v)\n%.1000s\nwant\n%.1000s", line, err, got, want)
	}
}

// produceHours writes one JSON record for each hour of a range, counted from yearStart.
func (s *site) produceHours(topic string, partitions, from, end int) {
	var records []*kgo.Record
	for i := from; i < end; i++ {
		records = append(records, &kgo.Record{
			Topic: topic, Partition: int32(i % partitions), Timestamp: yearStart.Add(time.Duration(i) * time.Hour), Key: fmt.Append(nil, "tele/", i%3),
			Value: fmt.Appendf(nil, `{"n":%d,"pad":"%0200d"}`, i, i), Headers: []kgo.RecordHeader{{Key: "h", Value: fmt.Append(nil, i%2)}},
		})
	}
	harness.Must(s.t, s.client.ProduceSync(harness.Context(s.t), records...).FirstErr())
}

func (s *site) input(text string, args ...string) {
	s.t.Helper()
	_, err := s.Any().TryCLI(text, args...)
	harness.Must(s.t, err)
}

// The node is the reference for every selection and format.
func TestABackupReadsLikeItsCluster(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{Flags: []string{"--schema-registry-listen", harness.Address(t)}})
	s.createTopic("plant", 2)
	s.createTopic("typed", 1)
	s.schedule(b, "site")
	s.input(`{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}`, "schema", "create", "typed-value", "-", "--type", "avro")
	s.input(`{"n":1}`+"\n"+`{"n":2}`+"\n", "produce", "typed", "--schema", "typed-value")
	for _, hours := range [][2]int{{0, 100}, {120, 300}, {100, 120}} {
		s.produceHours("plant", 2, hours[0], hours[1])
		s.awaitRun()
	}
	const day = " --from 2025-01-05 --to 2025-01-06T12:00 --time-zone Europe/Vienna"
	want := map[string]string{}
	for _, line := range []string{
		"consume plant typed --to-end --json", "consume plant --last 3 --keys", "consume plant --last 2 --key tele/1 -p 1", "consume plant --to-end --max 7",
		"consume plant --from 40 --to 45 --format %p:%o:%d:%h{%k=%v}\\n", "consume plant --csv" + day, "consume plant --where .n%2==0 --jq [.n,$key]" + day,
		"consume typed --to-end --decode --csv", "consume typed --to-end --schema typed-value",
		"summarize typed --field n", "summarize plant --field n --by key --by header:h --every 8h --day-start 06:00 --csv --csv-decimal comma" + day,
		"summarize plant --fields n,pad --key tele/+ --where .n>50 -p 0 --json", "summarize plant --field n --time-field n --time-format s --every 1m --time-zone UTC",
	} {
		if want[line] = s.CLI(strings.Fields(line)...); want[line] == "" {
			t.Fatalf("%s gives nothing", line)
		}
	}
	file, otherKey := filepath.Join(t.TempDir(), "site.cairn"), filepath.Join(t.TempDir(), "other.key")
	s.CLI("backup", "keygen", otherKey)
	s.CLI("backup", "--to", file, "--recipient", s.recipient)
	s.CLI("schema", "delete", "typed-value")
	s.CLI("schema", "delete", "typed-value", "--permanent")
	s.awaitRun()
	s.Stop()
	for _, s.location = range []string{b.url, file} {
		for line, out := range want {
			if s.location == file || !strings.Contains(line, "--schema") {
				s.wantRead(line, out)
			}
		}
		for line, text := range map[string]string{
			"consume typo": `no topic "typo"`, "summarize plant -p 2": "no partition 2", "consume plant --group g": "cannot be combined", "consume plant --uncommitted": "only committed",
			"summarize plant --every 0": "--every", "summarize plant --where (": "--where", "summarize plant --field typo": "typo", "consume typed --schema other": "does not have this subject",
		} {
			_, err := s.readBackup(line)
			wantRefusal(t, err, text)
		}
	}
	s.identity = otherKey
	for _, s.location = range []string{b.url, file} {
		_, err := s.readBackup("consume plant")
		wantRefusal(t, err, "private key")
	}
}

func TestGapsAndDamageFailARead(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{})
	s.createTopic("plant", 1)
	s.produceHours("plant", 1, 0, 48)
	s.CLI("topic", "trim", "plant", "--before", "24", "--yes")
	s.schedule(b, "site")
	s.awaitRun()
	s.pause()
	s.produceHours("plant", 1, 48, 96)
	s.CLI("topic", "trim", "plant", "--before", "72", "--yes")
	s.resume()
	s.pause()
	offsets := func(ranges ...int) (text string) {
		for r := range slices.Chunk(ranges, 2) {
			for i := r[0]; i < r[1]; i++ {
				text += fmt.Sprintln(i)
			}
		}
		return text
	}
	const consume = "consume plant --format %o\\n --time-zone UTC "
	s.wantRead(consume+"--from 2025-01-02T01:00 --to 2025-01-02T20:00", offsets(25, 44))
	s.wantRead(consume+"--from 2025-01-04T01:00", offsets(73, 96))
	s.wantRead(consume+"--to 48", offsets(24, 48))
	s.wantRead(consume+"--last 24", offsets(72, 96))
	s.wantRead(consume+"--run 1", offsets(24, 48))
	s.wantRead(consume+"--skip-gaps", offsets(24, 48, 72, 96))
	for line, gap := range map[string]string{
		consume: "offsets 48 to 71", consume + "--last 25": "offsets 48 to 71", consume + "--from 0 --to 30": "offsets 0 to 23",
		"summarize plant --field n --from 2025-01-03T06:00Z --to 2025-01-03T07:00Z": "offsets 48 to 71", "summarize plant --field n --from 2025-01-01T06:00Z --to 2025-01-02T06:00Z": "offsets 0 to 23",
	} {
		out, err := s.readBackup(line)
		if wantRefusal(t, err, gap, "--skip-gaps"); out != "" {
			t.Errorf("%s prints %q", line, out)
		}
	}

	var largest minio.ObjectInfo // of the runs after the first
	for o := range b.ListObjects(t.Context(), "backups", minio.ListObjectsOptions{Recursive: true}) {
		if strings.Contains(o.Key, "/packs/") && !strings.Contains(o.Key, "/0000000001-") && o.Size > largest.Size {
			largest = o
		}
	}
	harness.Must(t, b.put(t.Context(), largest.Key, strings.Repeat("x", int(largest.Size))))
	_, err := s.readBackup("summarize plant --field n --skip-gaps")
	wantRefusal(t, err, filepath.Base(largest.Key), "offsets 72 to 95", "--skip-damaged")
	s.wantRead(consume+"--skip-gaps --skip-damaged", offsets(24, 48))
	s.wantRead(consume+"--from 2025-01-02T01:00 --to 2025-01-02T20:00", offsets(25, 44))
}

func TestExcludedTopics(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{})
	for _, topic := range []string{"orders", "debug-1"} {
		s.createTopic(topic, 1)
		s.produceHours(topic, 1, 0, 10)
		s.CLI("consume", topic, "--group", "g", "--to-end")
	}
	s.createTopic("debug-2", 1, "retention.ms=1000", "segment.ms=1000")
	s.schedule(b, "site", "topics.exclude=debug-*", "hold.topics=*")
	s.awaitRun()
	_, err := s.readBackup("consume debug-1")
	wantRefusal(t, err, "has no topic")
	s.produce("debug-2", 1, 10)
	harness.Until(t, "the retention of an excluded topic", func() bool { return len(read(t, s.client, "debug-2")) == 0 })

	target := harness.StartCluster(t, harness.Config{Name: "target"})
	harness.Must(t, s.restore(target))
	if topics := target.CLI("topic", "list"); !strings.Contains(topics, "orders") || strings.Contains(topics, "debug") {
		t.Errorf("the restore has %s", topics)
	}
	series := s.awaitRun().Details["series"]
	s.CLI("connect", "update", "offsite", "topics.exclude=orders")
	s.awaitRun()
	s.produceHours("orders", 1, 10, 20)
	if now := s.awaitRun().Details["series"]; now != series {
		t.Errorf("the series has changed from %v to %v", series, now)
	}
	s.wantRead("consume debug-1 --last 1 --format %o", "9")
	s.wantRead("consume orders --last 1 --format %o", "9")
}

// The node changes its release twice within one series, and both releases read all of it.
func TestASeriesSpansReleases(t *testing.T) {
	previous := harness.ReleasedBinary(t, harness.PreviousRelease)
	b, s := startBucket(t), startSite(t, harness.Config{Binary: previous})
	s.createTopic("plant", 2, "retention.ms=-1") // the previous release deletes old records at once
	s.schedule(b, "site")
	series := s.awaitRun().Details["series"]
	for i, binary := range []string{harness.Binary(t), previous, harness.Binary(t)} {
		for part := range 4 {
			s.produceHours("plant", 2, 400*i+100*part, 400*i+100*(part+1))
		}
		if now := s.awaitRun().Details["series"]; now != series {
			t.Fatalf("the series has changed from %v to %v", series, now)
		}
		s.Stop()
		s.Nodes[0].Use(binary)
		s.Start()
		s.AwaitBrokers()
	}
	s.pause()
	const line = "consume plant --json --from 2025-01-10T00:00Z --to 2025-02-10T00:00Z"
	s.wantRead(line, s.CLI(strings.Fields(line)...))
	s.wantCopy("plant")
	for _, args := range [][]string{
		{"backup", "verify", s.location},
		{"restore", "--from", s.location, "--identity", s.identity, "--topic", "plant", "--as", "joined", "--since", "start"},
	} {
		cmd := s.Any().Command(harness.Context(t), previous, args...)
		cmd.Env = append(cmd.Env, "AWS_ACCESS_KEY_ID=owner", "AWS_SECRET_ACCESS_KEY="+secretKey)
		_, err := harness.Run(cmd, "")
		harness.Must(t, err)
	}
	wantRecords(t, read(t, s.client, "joined"), read(t, s.client, "plant"))
}

func TestAnIncompleteReadFails(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{})
	s.createTopic("trimmed", 1)
	s.createTopic("open", 1)
	s.produceHours("trimmed", 1, 0, 100)
	s.CLI("topic", "trim", "trimmed", "--before", "50", "--yes")
	till := s.Kafka(kgo.TransactionalID("till"), kgo.TransactionTimeout(10*time.Minute))
	harness.Must(t, till.BeginTransaction(), till.ProduceSync(harness.Context(t), &kgo.Record{Topic: "open"}).FirstErr())
	now := time.Now().UTC().Format(time.RFC3339)
	s.schedule(b, "site")
	s.awaitRun()
	for line, want := range map[string]string{
		"consume open --from start --to " + now:                                        "still open",
		"consume trimmed --to 2025-01-02":                                              "offsets 0 to 49",
		"summarize trimmed --field n --time-field n --time-format s --from 1970-01-01": "offsets 0 to 49",
	} {
		_, err := s.readBackup(line)
		wantRefusal(t, err, want)
	}
}

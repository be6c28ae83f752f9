//go:build security

package security

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/test/harness"
)

// backupUploadHalf starts a restore through the first node, and stops after half of the backup. The
// returned function uploads the rest, and returns the result.
func backupUploadHalf(t *testing.T, c *cluster, backup []byte) (finish func() error) {
	body, upload := io.Pipe()
	result := make(chan error, 1)
	go func() {
		resp, err := c.Nodes[0].Request("POST", "/api/v1/restore", "application/octet-stream", body)
		if err == nil {
			defer resp.Body.Close()
			if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
				err = errors.New(string(text))
			}
		}
		result <- err
	}()
	if _, err := upload.Write(backup[:len(backup)/2]); err != nil {
		t.Fatal(<-result)
	}
	return func() error {
		_, _ = upload.Write(backup[len(backup)/2:]) // the result has the error
		upload.Close()
		return <-result
	}
}

// A restore survives the loss of another node, and can be repeated after the loss of its own node.
func TestRestoreAfterNodeFailure(t *testing.T) {
	source := startCluster(t, harness.Config{})
	source.CLI("topic", "create", "bulk", "--partitions", "6")
	backupFill(t, source.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression())), "bulk", 24_000, 1000)
	want := backupDigest(t, source.Kafka, "bulk")
	source.CLI("backup", "--all", "--no-encryption", "--to", "all.cairn")
	backup, err := os.ReadFile(filepath.Join(source.Dir, "all.cairn"))
	harness.Must(t, err)

	c := startCluster(t, harness.Config{Nodes: 3})
	finish := backupUploadHalf(t, c, backup)
	c.Kill(c.Nodes[0])
	if err := finish(); err == nil {
		t.Fatal("the restore succeeded without its node")
	}
	c.Start(c.Nodes[0])
	if out, err := c.Nodes[1].TryCLI("", "doctor"); err == nil || !strings.Contains(out, "cairn restore") {
		t.Errorf("doctor does not report the unfinished restore: %v\n%s", err, out)
	}
	if _, err := kadm.NewClient(c.Kafka(kgo.RequestRetries(0))).ListEndOffsets(harness.Context(t), "bulk"); err == nil {
		t.Error("a client can read a partly restored topic")
	}

	finish = backupUploadHalf(t, c, backup)
	c.Kill(c.Nodes[1])
	harness.Must(t, finish())
	c.Start(c.Nodes[1])
	if got := backupDigest(t, c.Kafka, "bulk"); !maps.Equal(got, want) {
		t.Errorf("the digests are %v, want %v", got, want)
	}
}

// A backup survives the loss of another node. Records that are deleted during the backup leave no
// hole in it.
func TestBackupWhileTheClusterChanges(t *testing.T) {
	source := startCluster(t, harness.Config{Nodes: 3})
	source.CLI("topic", "create", "bulk", "--partitions", "6")
	source.CLI("topic", "create", "trimmed")
	source.CLI("topic", "create", "vanishing")
	client := source.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
	backupFill(t, source.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression())), "bulk", 24_000, 1000)
	backupFill(t, source.Kafka(), "trimmed", 100, 10)
	backupFill(t, source.Kafka(), "vanishing", 100, 10)
	want := backupDigest(t, source.Kafka, "bulk")

	resp, err := source.Nodes[0].Request("POST", "/api/v1/backup?unencrypted=true", "application/json", nil)
	harness.Must(t, err)
	defer resp.Body.Close()
	// The node now waits for this test to read the first partitions.
	_, err = kadm.NewClient(client).DeleteRecords(harness.Context(t), kadm.Offsets{"trimmed": {0: {At: 60}}})
	harness.Must(t, err)
	source.CLI("topic", "delete", "vanishing")
	source.Kill(source.Nodes[2])
	backup, err := io.ReadAll(resp.Body)
	harness.Must(t, err)

	c := startCluster(t, harness.Config{})
	out := c.CLI("restore", c.File("all.cairn", string(backup)))
	if !strings.Contains(out, "topic vanishing was deleted") || !strings.Contains(out, "oldest records of topic trimmed") {
		t.Errorf("notes are missing:\n%s", out)
	}
	if got := backupDigest(t, c.Kafka, "bulk"); !maps.Equal(got, want) {
		t.Errorf("the digests are %v, want %v", got, want)
	}
	if got := backupKcat(t, c, "trimmed", "%o\n"); !strings.HasPrefix(got, "60\n") || !strings.HasSuffix(got, "\n99\n") {
		t.Errorf("the topic trimmed has the offsets %q", got)
	}
}

// backupKcat returns kcat's output for the committed records in partition 0 of a topic.
func backupKcat(t *testing.T, c *cluster, topic, format string) string {
	out, err := harness.Run(exec.CommandContext(harness.Context(t), "kcat", "-C", "-q", "-e", "-b", c.Nodes[0].Kafka, "-t", topic, "-p", "0", "-o", "beginning", "-f", format, "-X", "check.crcs=true"), "")
	harness.Must(t, err)
	return out
}

// Offsets survive in logs with gaps, on every replica, after a crash, and after further compaction.
func TestRestoreKeepsOffsets(t *testing.T) {
	config := "[kafka]\n\"log.cleaner.backoff.ms\" = 100\n"
	source := startCluster(t, harness.Config{TOML: config})
	source.CLI("topic", "create", "compacted", "--config", "cleanup.policy=compact", "--config", "segment.ms=1", "--config", "min.cleanable.dirty.ratio=0")
	source.CLI("topic", "create", "trimmed", "--config", "message.timestamp.type=LogAppendTime")
	source.CLI("topic", "create", "emptied", "aborted")
	producer := source.Kafka(kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	write := func(client *kgo.Client, topic string, round int, keys ...string) {
		var records []*kgo.Record
		for _, key := range keys {
			at := time.Now().Add(time.Duration(round-1000) * time.Second) // each round starts a segment
			records = append(records, &kgo.Record{Topic: topic, Key: []byte(key), Value: bytes.Repeat([]byte{'a' + byte(round)}, 100), Timestamp: at})
		}
		harness.Must(t, client.ProduceSync(harness.Context(t), records...).FirstErr())
	}
	txn := source.Kafka(kgo.TransactionalID("t"))
	for round := range 9 {
		write(producer, "compacted", round, "a", fmt.Sprint(round/3), "b")
		write(producer, "trimmed", round, "a", "b", "c")
		write(producer, "emptied", round, "a")
		harness.Must(t, txn.BeginTransaction())
		write(txn, "aborted", round, "a", "b")
		harness.Must(t, txn.EndTransaction(harness.Context(t), round%2 == 1)) // the first and the last one abort
	}
	_, err := kadm.NewClient(producer).DeleteRecords(harness.Context(t), kadm.Offsets{"trimmed": {0: {At: 4}}, "emptied": {0: {At: 9}}})
	harness.Must(t, err)
	compacted := func(c *cluster, records int) {
		harness.Eventually(t, "compaction", func() error {
			if got := backupKcat(t, c, "compacted", "."); len(got) != records {
				return fmt.Errorf("%d records, want %d", len(got), records)
			}
			return nil
		})
	}
	compacted(source, 8)
	topics := []string{"compacted", "trimmed", "emptied", "aborted"}
	describe := func(c *cluster) (text string) {
		admin := kadm.NewClient(c.Kafka())
		starts, err := admin.ListStartOffsets(harness.Context(t), topics...)
		ends, endErr := admin.ListCommittedOffsets(harness.Context(t), topics...)
		harness.Must(t, errors.Join(err, endErr, starts.Error(), ends.Error()))
		for _, topic := range topics {
			text += fmt.Sprintf("%s from %d to %d\n%s", topic, starts[topic][0].Offset, ends[topic][0].Offset, backupKcat(t, c, topic, "%o %T %k %s\n"))
		}
		return text
	}
	want := describe(source)
	source.CLI("backup", "--all", "--no-encryption", "--to", "all.cairn")

	c := startCluster(t, harness.Config{Nodes: 3, TOML: config})
	backupLowestProducerID(t, c, "before") // every node now has unused producer ids in memory
	c.CLI("restore", filepath.Join(source.Dir, "all.cairn"))
	if id := backupLowestProducerID(t, c, "after"); id < 1<<31 {
		t.Errorf("producer id %d was allocated after the restore", id)
	}
	if got := describe(c); got != want {
		t.Fatalf("after the restore:\n%s\nwant:\n%s", got, want)
	}
	c.Kill()
	for _, n := range c.Nodes {
		harness.Must(t, n.Spawn())
	}
	harness.Eventually(t, "all replicas are in sync", func() error { _, err := c.Nodes[0].TryCLI("", "doctor"); return err })
	c.CLI("scrub")
	if got := describe(c); got != want {
		t.Fatalf("after a crash:\n%s\nwant:\n%s", got, want)
	}
	write(c.Kafka(), "compacted", 10, "a", "b", "0", "1", "2")
	write(c.Kafka(), "compacted", 11, "a")
	compacted(c, 6)
}

// A partition that has run for years has offsets beyond 32 bits, and compaction can leave gaps of that
// size. The test writes such a backup itself.
func TestRestoreOfHighOffsets(t *testing.T) {
	const start, second = 20_000_000_000, 25_000_000_000
	c := startCluster(t, harness.Config{Nodes: 3})
	c.CLI("backup", "--znodes", "--to", "tree")
	tree, err := os.ReadFile(filepath.Join(c.Dir, "tree"))
	harness.Must(t, err)
	frames := []string{"H{}", fmt.Sprintf(`T{"name":"old","replication_factor":3,"partitions":[{"start":%d,"end":%d}]}`, int64(start), int64(second+2)), "Z" + string(tree)}
	for _, offset := range []int64{start, second} {
		opts := batch.NewOptions()
		opts.BaseOffset = offset
		b := batch.NewBuilder(opts)
		b.Append(time.Now().UnixMilli(), nil, []byte("v"))
		records, err := b.Build(make([]byte, 8)) // after the topic and the partition, which are both 0
		harness.Must(t, err)
		frames = append(frames, "R"+string(records))
	}
	c.CLI("restore", c.File("all.cairn", string(backupEncode(append(frames, "E{}")))))
	c.CLI("produce", "old", "new")
	want := fmt.Sprintf("%d\n%d\n%d\n", int64(start), int64(second), int64(second+2))
	if got := backupKcat(t, c, "old", "%o\n"); got != want {
		t.Errorf("the offsets are\n%swant\n%s", got, want)
	}
	c.CLI("scrub")
}

// backupEncode builds a full backup from frames, each given as its type followed by its payload.
func backupEncode(frames []string) []byte {
	out, sum := []byte("cairnfb1"), uint32(0)
	add := func(b []byte) {
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), b)
		out = binary.BigEndian.AppendUint32(append(out, b...), sum)
	}
	for _, frame := range frames {
		add(binary.BigEndian.AppendUint32([]byte{frame[0]}, uint32(len(frame)-1)))
		add([]byte(frame[1:]))
	}
	return out
}

// backupLowestProducerID asks each broker for a producer id, and also starts transactional producers.
// It returns the lowest id.
func backupLowestProducerID(t *testing.T, c *cluster, prefix string) int64 {
	lowest := int64(math.MaxInt64)
	for i := range c.Nodes {
		harness.Eventually(t, "a producer id", func() error {
			resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(harness.Context(t), c.Kafka().Broker(i+1))
			if err == nil && resp.ErrorCode == 0 {
				lowest = min(lowest, resp.ProducerID)
				return nil
			}
			return fmt.Errorf("%+v, %w", resp, err)
		})
	}
	for i := range 8 {
		id, _, err := c.Kafka(kgo.TransactionalID(fmt.Sprint(prefix, i))).ProducerID(harness.Context(t))
		harness.Must(t, err)
		lowest = min(lowest, id)
	}
	return lowest
}

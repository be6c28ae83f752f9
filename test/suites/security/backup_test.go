//go:build security

package security

import (
	"cmp"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/measure"
	"cairn/test/budget"
	"cairn/test/harness"
)

var backupSize = flag.Int("backup.size", 16, "megabytes of records in TestBackupUnderLoad; its time means little below 500")

const (
	backupGrowthMax = 32e6 // bytes of anonymous memory, for each node and for the command
	backupLedgers   = 3    // partitions of the topic "ledger"
	backupWorkers   = 2
)

// A secured cluster of three nodes is backed up under transactional load, and restored onto one node
// and onto three. Clients keep their CA certificate and passwords.
func TestBackupUnderLoad(t *testing.T) {
	source := startCluster(t, harness.Config{Nodes: 3})
	source.CreateUser("anna", "--role", "admin")
	source.CreateUser("app")
	source.CLI("topic", "create", "bulk", "--partitions", "6")
	source.CLI("topic", "create", "input")
	source.CLI("topic", "create", "ledger", "--partitions", strconv.Itoa(backupLedgers), "--replicas", "3", "--config", "min.insync.replicas=2")
	source.CLI("topic", "create", "private")
	source.CLI("zk", "create", "/app", "settings")
	backupFill(t, source.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression())), "bulk", *backupSize*1000, 1000)
	backupFill(t, source.Kafka(), "input", 100_000, 1)
	bulk := backupDigest(t, source.Kafka, "bulk")
	source.CLI("security", "enable", "--yes")
	source.CLI("acl", "allow", "app", "all", "--topic", "bulk", "--topic", "input", "--topic", "ledger", "--group", "*", "--transactional-id", "*")
	source.CLI("quota", "set", "slow", "producer_byte_rate=1000")
	ca := source.CLI("cluster", "ca")
	asApp := func(c *cluster) func(...kgo.Opt) *kgo.Client {
		return func(opts ...kgo.Opt) *kgo.Client {
			return c.Kafka(append(opts, kgo.DialTLSConfig(harness.Trusting(t, ca)), scramLogin("app"))...)
		}
	}

	load := startBackupLoad(t, asApp(source))
	load.await(10)
	caFile, file := source.File("ca.pem", ca), filepath.Join(source.Dir, "all.cairn")
	passphrase := source.File("passphrase", "correct horse battery staple\n")
	kcat := backupTimeKcat(t, source, asApp(source)(), caFile)
	// This run is only reported. With its default queue, librdkafka sometimes stops fetching for a second.
	tuned := backupTimeKcat(t, source, asApp(source)(), caFile, "-f", "", "-X", "queued.min.messages=1000000", "-X", "queued.max.messages.kbytes=1000000")
	// This transaction stays open, so the load's later records are behind the last stable offset.
	hanging := asApp(source)(kgo.TransactionalID("hanging"), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	harness.Must(t, hanging.BeginTransaction())
	harness.Must(t, hanging.ProduceSync(harness.Context(t), &kgo.Record{Topic: "ledger", Value: []byte("undecided")}).FirstErr())
	before := load.await(10)
	took, growth := backupMeasure(t, source, "backup", "--all", "--to", file, "--passphrase-file", passphrase,
		"--http", source.Nodes[1].HTTP, "--ca", caFile, "--user", "anna", "--password-file", source.File("password", harness.Password))
	load.await(3)
	load.stop()
	ratio := took.Seconds() / kcat.Seconds()
	t.Logf("%d MB: the backup took %.1f s and kcat %.1f s, ratio %.2f; memory growth in MB: %.1f", *backupSize, took.Seconds(), kcat.Seconds(), ratio, growth)
	t.Logf("kcat with a large queue and no output took %.1f s, ratio %.2f", tuned.Seconds(), took.Seconds()/tuned.Seconds())
	if budget.Enforced() && ratio > budget.BackupRatio {
		t.Errorf("the backup took %.2f times as long as kcat", ratio)
	}
	for _, n := range source.Nodes {
		n.Kill()
		harness.Must(t, os.RemoveAll(n.Data()))
	}

	// A node with more memory collects its garbage later. The default is a quarter of the machine's memory.
	for _, target := range []struct {
		nodes  int
		memory string
	}{{1, ""}, {3, ""}, {3, "256MiB"}} {
		t.Run(fmt.Sprintf("onto %d with %s memory", target.nodes, cmp.Or(target.memory, "default")), func(t *testing.T) {
			c := startCluster(t, harness.Config{Nodes: target.nodes, Prefix: []string{"env", "CAIRN_MEMORY=" + target.memory}})
			took, growth := backupMeasure(t, c, "restore", file, "--passphrase-file", passphrase)
			t.Logf("the restore took %.1f s; memory growth in MB: %.1f", took.Seconds(), growth)
			client := asApp(c)
			if got := backupDigest(t, client, "bulk"); !maps.Equal(got, bulk) {
				t.Errorf("the digests of the topic bulk are %v, want %v", got, bulk)
			}
			backupCheckLedger(t, client, before, false)
			resumed := startBackupLoad(t, client)
			resumed.await(3)
			backupCheckLedger(t, client, resumed.stop(), true)
			backupCheckSettings(t, c, client())
		})
	}
}

// backupCheckSettings checks everything but the records of a cluster restored by TestBackupUnderLoad.
func backupCheckSettings(t *testing.T, c *cluster, app *kgo.Client) {
	topics, err := kadm.NewClient(app).ListTopics(harness.Context(t), "ledger")
	harness.Must(t, err)
	if got := len(topics["ledger"].Partitions[0].Replicas); got != len(c.Nodes) {
		t.Errorf("the topic ledger has %d replicas on %d nodes", got, len(c.Nodes))
	}
	if _, err := kadm.NewClient(app).ListTopics(harness.Context(t), "private"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("describing a topic without an ACL: %v", err)
	}
	if err := c.Kafka(kgo.RequestRetries(0)).Ping(harness.Context(t)); err == nil {
		t.Error("an anonymous client is served")
	}
	if out := c.CLI("zk", "get", "/app") + c.CLI("quota", "list"); !strings.Contains(out, "settings") || !strings.Contains(out, "slow") {
		t.Errorf("the znode or the quota is missing:\n%s", out)
	}
}

// backupFill produces records with random values.
func backupFill(t testing.TB, client *kgo.Client, topic string, records, bytes int) {
	random := rand.NewChaCha8([32]byte{})
	var failed atomic.Pointer[error]
	for range records {
		value := make([]byte, bytes)
		_, _ = random.Read(value) // never fails
		client.Produce(t.Context(), &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Store(&err)
			}
		})
	}
	harness.Must(t, client.Flush(harness.Context(t)))
	if err := failed.Load(); err != nil {
		t.Fatal(*err)
	}
	client.Close()
}

// backupRead calls each for the records of a topic, with read_uncommitted, up to each partition's
// last record. The last offsets of a partition may have no records. So backupRead first appends a
// record with the key "end", and stops there.
func backupRead(t testing.TB, client func(...kgo.Opt) *kgo.Client, topic string, each func(*kgo.Record)) {
	c := client(kgo.ConsumeTopics(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(100*time.Millisecond))
	defer c.Close()
	topics, err := kadm.NewClient(c).ListTopics(harness.Context(t), topic)
	harness.Must(t, errors.Join(err, topics.Error()))
	ends := map[int32]int64{}
	for p := range topics[topic].Partitions {
		r, err := c.ProduceSync(harness.Context(t), &kgo.Record{Topic: topic, Partition: p, Key: []byte("end"), Value: []byte{}}).First()
		harness.Must(t, err)
		ends[p] = r.Offset
	}
	for len(ends) > 0 {
		fetches := c.PollFetches(harness.Context(t))
		harness.Must(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if string(r.Key) != "end" {
				each(r)
			} else if r.Offset == ends[r.Partition] {
				delete(ends, r.Partition)
			}
		})
	}
}

// backupDigest returns a checksum of each partition's offsets, timestamps, keys and values.
func backupDigest(t testing.TB, client func(...kgo.Opt) *kgo.Client, topic string) map[int32]uint32 {
	sums := map[int32]uint32{}
	backupRead(t, client, topic, func(r *kgo.Record) {
		head := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(r.Offset)), uint64(r.Timestamp.UnixMilli()))
		for _, part := range [][]byte{head, r.Key, r.Value} {
			sums[r.Partition] = crc32.Update(sums[r.Partition], crc32.IEEETable, part)
		}
	})
	return sums
}

// backupMeasure runs a cairn command. It returns the command's duration and the growth of anonymous
// memory in megabytes: first of each node, and then of the command, which starts from nothing.
func backupMeasure(t *testing.T, c *cluster, args ...string) (took time.Duration, growth []float64) {
	cmd := c.Nodes[0].Command(t.Context(), harness.Binary(t), args...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	var pids []int
	var base []uint64
	for _, n := range c.Nodes {
		m, err := measure.ResidentMemory(n.PID())
		harness.Must(t, err)
		pids, base = append(pids, n.PID()), append(base, m.Anon)
	}
	start := time.Now()
	harness.Must(t, cmd.Start())
	pids, base, growth = append(pids, cmd.Process.Pid), append(base, 0), make([]float64, len(pids)+1)
	done, sample := make(chan error, 1), time.NewTicker(20*time.Millisecond)
	defer sample.Stop()
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case <-sample.C:
			for i, pid := range pids {
				if m, err := measure.ResidentMemory(pid); err == nil && m.Anon > base[i] { // fails once the command has ended
					growth[i] = max(growth[i], float64(m.Anon-base[i])/1e6)
				}
			}
		case err := <-done:
			if t.Logf("cairn %s:\n%s", args[0], &out); err != nil {
				t.Fatal(err)
			}
			for _, grown := range growth {
				if grown*1e6 > backupGrowthMax {
					t.Errorf("a process grew by %.1f MB", grown)
				}
			}
			return time.Since(start), growth
		}
	}
}

// backupTimeKcat returns how long kcat needs to read the topics over TLS. Its output is discarded.
func backupTimeKcat(t *testing.T, c *cluster, app *kgo.Client, caFile string, flags ...string) (took time.Duration) {
	topics := []string{"bulk", "input", "ledger"}
	ends, err := kadm.NewClient(app).ListEndOffsets(harness.Context(t), topics...)
	harness.Must(t, err)
	for _, topic := range topics {
		records := int64(0)
		for _, end := range ends[topic] {
			records += end.Offset
		}
		if topic == "ledger" {
			records /= 4 // this topic grows, and many of its offsets are markers or aborted records
		}
		// Stopping at a count saves kcat the wait for the end of each partition.
		cmd := exec.CommandContext(t.Context(), "kcat", "-C", "-q", "-e", "-c", fmt.Sprint(records), "-o", "beginning", "-t", topic, "-b", c.Nodes[0].Kafka,
			"-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location="+caFile, "-X", "sasl.mechanism=SCRAM-SHA-256", "-X", "sasl.username=app", "-X", "sasl.password="+harness.Password)
		cmd.Args = append(cmd.Args, flags...)
		var errs strings.Builder
		cmd.Stderr = &errs
		start := time.Now()
		if err := cmd.Run(); err != nil {
			t.Fatalf("kcat: %v\n%s", err, &errs)
		}
		took += time.Since(start)
	}
	return took
}

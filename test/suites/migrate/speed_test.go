//go:build migrate

package migrate

import (
	"crypto/rand"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/host"
	"cairn/test/harness"
)

const (
	valueBytes = 1000
	// These are 500 MB and 5 GB.
	fewRecords, manyRecords = 500_000, 5_000_000
)

// BenchmarkImport compares the time for 5 GB with that of MirrorMaker, and the memory with that for 500 MB.
func BenchmarkImport(b *testing.B) {
	k := startKafka4(b)
	_, err := k.admin.CreateTopic(harness.Context(b), 6, 1, nil, "load")
	harness.Must(b, err)
	k.load(fewRecords)
	_, fewNode, fewCommand := timeImport(b, k)
	k.load(manyRecords - fewRecords)
	took, node, command := timeImport(b, k)

	c, began := startSmallNode(b), time.Now()
	stop, admin := startMirror(b, k, c), kadm.NewClient(c.Kafka())
	for ctx, pace, copied := harness.Within(b, 30*time.Minute), time.Tick(time.Second), int64(0); copied < manyRecords; <-pace {
		harness.Must(b, ctx.Err())
		ends, _ := admin.ListEndOffsets(ctx, "load") // the topic may not exist yet
		copied = 0
		ends.Each(func(o kadm.ListedOffset) { copied += max(o.Offset, 0) })
	}
	b.Logf("MirrorMaker: %v", time.Since(began))
	b.ReportMetric(took.Seconds()/time.Since(began).Seconds(), "time-ratio")
	b.ReportMetric(node/fewNode, "node-memory-ratio")
	b.ReportMetric(command/fewCommand, "command-memory-ratio")
	stop()
}

func (k *kafka) load(records int) {
	client, value := connect(k.t, k.open, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(256<<10)), make([]byte, valueBytes)
	rand.Read(value)
	promise := kgo.AbortingFirstErrPromise(client)
	for range records {
		client.Produce(k.t.Context(), &kgo.Record{Topic: "load", Value: value}, promise.Promise())
	}
	harness.Must(k.t, promise.Err())
}

func startSmallNode(b *testing.B) *harness.Cluster {
	return harness.StartCluster(b, harness.Config{Flags: []string{"--memory", "128MiB"}})
}

// timeImport also returns the peaks of the anonymous memory of the node and the command, in MiB.
func timeImport(b *testing.B, k *kafka) (took time.Duration, node, command float64) {
	n, began, done := startSmallNode(b).Any(), time.Now(), make(chan error, 1)
	cmd := n.Command(harness.Within(b, 30*time.Minute), harness.Binary(b), "restore", "--from-kafka", k.open, "--allow-unprotected")
	harness.Must(b, cmd.Start())
	go func() { done <- cmd.Wait() }()
	for pace := time.Tick(50 * time.Millisecond); len(done) == 0; <-pace {
		node, command = max(node, anonymousMiB(n.PID())), max(command, anonymousMiB(cmd.Process.Pid))
	}
	took = time.Since(began)
	n.Kill()
	harness.Must(b, <-done, os.RemoveAll(n.Data()))
	b.Logf("import: %v, with %.1f MiB in the node and %.1f MiB in the command", took, node, command)
	return took, node, command
}

func anonymousMiB(pid int) float64 { return float64(host.Root("/").AnonymousBytes(pid)) / (1 << 20) }
